package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.chaos.lab.SharedLibraries;
import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * Builds root file systems with the host's managed runtimes, for the tests and the benchmark of guest garbage
 * collection.
 */
public final class GcGuest {
    private static final int TIMEOUT_S = 180;

    private GcGuest() {}

    /** Fills a directory with BusyBox, a JVM without the JDK's tools, and the program of {@link #startJvm}. */
    public static Path withJvm(Path root) throws IOException {
        Path jre = base(root).resolve("jre");
        External.run(
                TIMEOUT_S,
                List.of(
                        System.getProperty("java.home") + "/bin/jlink",
                        "--add-modules",
                        "java.base",
                        "--output",
                        jre.toString()));
        addLibraries(root, List.of(jre.resolve("bin/java"), jre.resolve("lib/server/libjvm.so")));
        String name = Garbage.class.getName().replace('.', '/') + ".class";
        Path program = root.resolve("app").resolve(name);
        Files.createDirectories(program.getParent());
        try (InputStream in = Garbage.class.getResourceAsStream("/" + name)) {
            Files.copy(in, program);
        }
        return root;
    }

    /** Fills a directory with BusyBox, Node.js, Python and the hooks of {@code examples/gc}. */
    public static Path withHooks(Path root) throws IOException {
        base(root);
        Path python = Path.of("/usr/bin/python3");
        Path modules = Path.of("/usr/lib").resolve(python.toRealPath().getFileName());
        List<Path> programs = new ArrayList<>(List.of(Path.of("/usr/bin/node"), python));
        try (Stream<Path> files = Files.list(modules.resolve("lib-dynload"))) {
            files.filter(file -> file.toString().contains("_ctypes.")).forEach(programs::add);
        }
        // Debian's Node.js loads some of its built-in modules from /usr/share/nodejs.
        Stream.of(
                        "/usr/bin/node",
                        python.toString(),
                        python.toRealPath().toString(),
                        modules.toString(),
                        "/usr/share/nodejs")
                .filter(path -> Files.exists(Path.of(path)))
                .forEach(path -> External.run(TIMEOUT_S, List.of("cp", "-a", path, root + path)));
        addLibraries(root, programs);
        External.run(
                TIMEOUT_S,
                List.of(
                        "cp",
                        "-a",
                        Installation.home().resolve("examples/gc").toString(),
                        root.resolve("etc/stardust/gc.d").toString()));
        return root;
    }

    /** Returns a script that starts a JVM in the background, and prints its pid once it holds that much garbage. */
    public static String startJvm(String options, int megabytes) {
        return start("/jre/bin/java -Xmx600m " + options + " -cp /app " + Garbage.class.getName() + " " + megabytes);
    }

    /**
     * Returns a script that starts a command, and prints its pid once it has created the file that its last argument
     * names.
     */
    public static String start(String command) {
        return "setsid " + command
                + " /tmp/ready-$$ >/tmp/log-$$ 2>&1 & until [ -e /tmp/ready-$$ ]; do kill -0 $! || { cat /tmp/log-$$; exit 1; }; sleep 0.5; done; echo $!";
    }

    private static Path base(Path root) throws IOException {
        for (String directory : List.of(
                "bin",
                "dev",
                "etc/stardust",
                "lib",
                "lib64",
                "proc",
                "run",
                "sys",
                "tmp",
                "usr/bin",
                "usr/lib",
                "usr/share")) {
            Files.createDirectories(root.resolve(directory));
        }
        Files.setAttribute(root.resolve("tmp"), "unix:mode", 01777);
        Files.writeString(root.resolve("etc/passwd"), "root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n");
        Files.copy(Path.of("/bin/busybox"), root.resolve("bin/busybox"));
        for (String applet : List.of("bin/sh", "bin/sleep", "usr/bin/env")) {
            Files.createSymbolicLink(root.resolve(applet), Path.of("/bin/busybox"));
        }
        return root;
    }

    private static void addLibraries(Path root, List<Path> programs) throws IOException {
        for (var library : SharedLibraries.of(programs, root).entrySet()) {
            Files.copy(
                    library.getValue(),
                    root.resolve(library.getKey().startsWith("ld-") ? "lib64" : "lib")
                            .resolve(library.getKey()));
        }
    }
}
