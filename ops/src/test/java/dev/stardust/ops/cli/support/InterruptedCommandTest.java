package dev.stardust.ops.cli.support;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import dev.stardust.hypervisor.libc.JvmOptions;
import dev.stardust.ops.cli.Main;
import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A command that is stopped by a signal leaves neither temporary files nor processes behind. */
@Timeout(120)
class InterruptedCommandTest {
    private static final int TERMINATED = 143;

    @TempDir
    Path dir;

    private Process command;

    @AfterEach
    void stop() {
        command.descendants().forEach(ProcessHandle::destroyForcibly);
        command.destroyForcibly();
    }

    private void start(String... arguments) throws IOException {
        List<String> java = new ArrayList<>(
                List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-XX:TieredStopAtLevel=1"));
        java.addAll(JvmOptions.ofNative());
        java.addAll(List.of("-cp", Installation.classPath(), Main.class.getName()));
        java.addAll(List.of(arguments));
        ProcessBuilder builder = new ProcessBuilder(java).directory(dir.toFile());
        builder.environment().put("XDG_CACHE_HOME", dir.toString());
        builder.environment().put("STARDUST_DATA", dir.toString());
        builder.environment().put("PATH", dir + ":" + System.getenv("PATH"));
        command = builder.redirectErrorStream(true)
                .redirectOutput(dir.resolve("log").toFile())
                .start();
    }

    private void await(Callable<Boolean> condition) {
        eventually("the command makes progress", () -> {
            boolean runs = command.isAlive();
            boolean reached = condition.call();
            assertTrue(reached || runs, Files.readString(dir.resolve("log")));
            return reached;
        });
    }

    private void terminate() throws InterruptedException {
        command.toHandle().destroy(); // Process.destroy would also close its standard input.
        assertEquals(TERMINATED, command.waitFor());
    }

    private List<Path> contents(String directory) throws IOException {
        try (Stream<Path> files = Files.walk(dir.resolve(directory))) {
            return files.skip(1).toList();
        }
    }

    @Test
    @Tag("soak")
    void imageBuildStopsItsToolsAndRemovesItsWorkDirectories() throws Exception {
        Path tool = Files.writeString(
                dir.resolve("mmdebstrap"),
                """
                #!/bin/sh
                [ "$1" = --version ] && exit
                for tar; do :; done
                trap 'echo late >"$tar" && touch cleaned; wait; exit 1' TERM
                sleep 600 &
                touch "$tar" started
                wait
                """);
        Files.setPosixFilePermissions(tool, PosixFilePermissions.fromString("rwx------"));
        HttpServer node = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        node.createContext("/v1/images", http -> {
            try (http) {
                http.sendResponseHeaders(200, 2);
                http.getResponseBody().write(new byte[] {'[', ']'});
            }
        });
        node.start();
        try {
            start(
                    "image",
                    "build",
                    "debian",
                    "--node",
                    "127.0.0.1:" + node.getAddress().getPort());
            await(() -> Files.exists(dir.resolve("started")));
        } finally {
            node.stop(0);
        }
        List<ProcessHandle> tools = command.descendants().toList();
        assertFalse(contents("stardust").isEmpty());

        terminate();

        assertEquals(List.of(), contents("stardust"));
        assertEquals(List.of(), tools.stream().filter(ProcessHandle::isAlive).toList());
        assertTrue(Files.exists(dir.resolve("cleaned")), "the tool had time to clean up");
    }

    @Test
    void anImportIntoAStoreRemovesItsCopyOfTheInput() throws Exception {
        start("image", "import", "--store", "store", "--name", "disk", "-");
        await(() -> Files.exists(dir.resolve("store/tmp"))
                && contents("store/tmp").stream().anyMatch(Files::isRegularFile));

        terminate();

        assertEquals(List.of(), contents("store/tmp"));
    }
}
