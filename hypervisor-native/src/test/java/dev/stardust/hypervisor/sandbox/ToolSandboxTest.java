package dev.stardust.hypervisor.sandbox;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ToolSandboxTest {
    @TempDir
    Path directory;

    private Path input;
    private Path output;

    @BeforeEach
    void createFiles() throws IOException {
        assertTrue(ToolSandbox.isAvailable(), "the sandbox needs x86-64, Landlock and glibc 2.34");
        input = Files.writeString(directory.resolve("input"), "data");
        output = Files.createDirectory(directory.resolve("output"));
        Files.writeString(directory.resolve("other"), "secret");
    }

    private ProcessBuilder shell(String script) {
        ProcessBuilder builder = new ProcessBuilder("/bin/bash", "-c", script).directory(directory.toFile());
        builder.environment().put("PASSWORD", "secret");
        return builder;
    }

    private ToolSandbox sandbox() {
        return new ToolSandbox().read(input).write(output);
    }

    private static int exitCode(Process process) throws InterruptedException {
        try {
            return process.waitFor();
        } finally {
            process.destroyForcibly();
        }
    }

    @Test
    void aToolUsesItsFilesAndStreams() throws Exception {
        Process tool = sandbox().start(shell("cat input - >output/copy; echo out; echo err >&2; exit 3"));
        try (OutputStream stdin = tool.getOutputStream()) {
            stdin.write('!');
        }
        assertEquals("out\n", new String(tool.getInputStream().readAllBytes(), UTF_8));
        assertEquals("err\n", new String(tool.getErrorStream().readAllBytes(), UTF_8));
        assertEquals(3, exitCode(tool));
        assertEquals("data!", Files.readString(output.resolve("copy")));
    }

    @Test
    void aToolReachesNothingElse() throws Exception {
        try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                InputStream open = Files.newInputStream(directory.resolve("other"))) {
            for (String attempt : List.of(
                    "cat other",
                    "cat /proc/$PPID/task/*/environ 2>/dev/null | grep -qa PATH=",
                    "echo >>input",
                    "touch new",
                    "chmod 600 other",
                    "touch -c other",
                    "ln -s ../other output/link",
                    "test -n \"$PASSWORD\"",
                    "kill -0 $PPID",
                    "echo >/dev/tcp/127.0.0.1/" + server.getLocalPort(),
                    "echo >/dev/udp/127.0.0.1/" + server.getLocalPort())) {
                assertNotEquals(0, exitCode(sandbox().start(shell(attempt))), attempt);
                assertEquals(0, exitCode(shell(attempt).start()), "without the sandbox: " + attempt);
            }
            assertEquals(
                    0,
                    exitCode(
                            sandbox().start(shell("for n in {3..500}; do test ! -e /proc/self/fd/$n || exit 1; done"))),
                    "inherited files");
            assertEquals('s', open.read());
        }
    }

    @Test
    void aToolUnpacksLinksOnlyInItsDirectory() throws Exception {
        String script = "cd output && mkdir a && touch f && ln f a/f && ln -s f l && chmod 4755 f && ! touch ../new";
        assertEquals(0, exitCode(new ToolSandbox().unpack(output).start(shell(script))));
    }

    @Test
    void aKilledToolReportsTheSignal() throws Exception {
        Process tool = sandbox().start(shell("exec sleep 600"));
        assertTrue(tool.isAlive());
        assertEquals(137, tool.destroyForcibly().waitFor());
    }
}
