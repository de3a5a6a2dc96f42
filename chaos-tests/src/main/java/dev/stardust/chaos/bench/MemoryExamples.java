package dev.stardust.chaos.bench;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.lab.SharedLibraries;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/** Prepares the examples in {@code examples/persistent-memory} for their test and for the benchmark. */
public final class MemoryExamples {
    private static final int COMPILE_S = 60;
    private static final int TIMEOUT_S = 180;
    private static final int POLL_MS = 10;

    private MemoryExamples() {}

    /** Fills a directory with a root file system: BusyBox, the host's memcached and the counter example. */
    public static Path root(Path root) throws IOException {
        for (String directory : List.of("bin", "dev", "etc", "lib", "lib64", "proc", "run", "sys", "tmp", "usr/bin")) {
            Files.createDirectories(root.resolve(directory));
        }
        Files.writeString(root.resolve("etc/passwd"), "root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n");
        Files.copy(Path.of("/bin/busybox"), root.resolve("bin/busybox"));
        for (String applet : List.of("sh", "sleep", "reboot")) {
            Files.createSymbolicLink(root.resolve("bin/" + applet), Path.of("busybox"));
        }
        List<Path> programs = List.of(Path.of("/usr/bin/memcached"), Path.of("/usr/bin/env"));
        for (Path program : programs) {
            Files.copy(program, root.resolve("usr/bin").resolve(program.getFileName()));
        }
        for (var library : SharedLibraries.of(programs, root).entrySet()) {
            Files.copy(
                    library.getValue(),
                    root.resolve(library.getKey().startsWith("ld-") ? "lib64" : "lib")
                            .resolve(library.getKey()));
        }
        compile("examples/persistent-memory/counter.c", root.resolve("bin/counter"));
        return root;
    }

    /** Compiles a source file of this project together with the guest's library. */
    static void compile(String source, Path output) {
        Path library = Installation.home().resolve("vm-actor/src/agent/library");
        External.run(
                COMPILE_S,
                List.of(
                        "gcc",
                        "-O2",
                        "-Wall",
                        "-Werror",
                        "-static",
                        "-I" + library,
                        "-o",
                        output.toString(),
                        Installation.home().resolve(source).toString(),
                        library.resolve("stardust_memory.c").toString()));
    }

    /** Returns the deployment file of the memcached example, with another host port and cache size. */
    public static String deployment(int port, int cacheMib) throws IOException {
        return Files.readString(Installation.home().resolve("examples/persistent-memory/memcached.yaml"))
                .replace(":11211:", ":" + port + ":")
                .replace("-m 256", "-m " + cacheMib)
                .replace("272MiB", setting(cacheMib));
    }

    /** Returns persistent memory for that much data. It has no periodic saves, so a reboot writes all changes. */
    static String setting(int dataMib) {
        return (dataMib + 16) + "MiB,saveEvery=24h";
    }

    /** Runs a command that reboots a guest, and returns when the guest is ready again. */
    public static void reboot(ApiClient client, String vm, Runnable rebootCommand) {
        long startNs = System.nanoTime();
        rebootCommand.run();
        await(vm + " has rebooted", () -> {
            long elapsedMs = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNs);
            JsonNode shown = client.get("/vms/" + vm);
            return shown.path("state").asText().equals("running")
                    && shown.path("ready").asBoolean()
                    && shown.path("uptimeMs").asLong() < elapsedMs;
        });
    }

    /** Polls often enough for the wait to be timed. */
    static void await(String what, BooleanSupplier condition) {
        long startNs = System.nanoTime();
        while (!condition.getAsBoolean()) {
            if (TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - startNs) > TIMEOUT_S) {
                throw new ToolException(ToolException.INTERNAL, "timed out waiting until " + what);
            }
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(POLL_MS));
        }
    }
}
