package dev.stardust.vm.guest.agent;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.libc.ListeningSockets;
import java.io.IOException;
import java.io.InputStream;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Runs the guest agent as a host process behind a Unix socket. */
public final class TestAgent implements AutoCloseable {
    private static final long LIMIT_S = 20;

    private final Process process;
    private final Path socket;

    private TestAgent(Process process, Path socket) {
        this.process = process;
        this.socket = socket;
    }

    /** Copies the agent that the build has compiled into {@code directory}. */
    public static Path copy(Path directory) throws IOException {
        Path program = directory.resolve("stardust-agent");
        try (InputStream in = GuestAgent.class.getResourceAsStream("stardust-agent")) {
            Files.copy(in, program);
        }
        return Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    /** Compiles the agent again, with additional compiler flags. */
    static Path build(Path directory, String... flags) throws IOException, InterruptedException {
        Path program = directory.resolve("stardust-agent");
        List<String> command = new ArrayList<>(List.of("src/agent/build.sh", program.toString()));
        command.addAll(List.of(flags));
        Process build = new ProcessBuilder(command).inheritIO().start();
        if (build.waitFor() != 0) {
            throw new IOException("the agent cannot be built");
        }
        return program;
    }

    /** Starts the agent as the current user. */
    static TestAgent start(Path program, Path directory) throws IOException, InterruptedException {
        return start(List.of(), program, directory);
    }

    /** Starts the agent through a wrapper command. */
    static TestAgent start(List<String> by, Path program, Path directory) throws IOException, InterruptedException {
        Path socket = directory.resolve("agent.sock");
        Files.deleteIfExists(socket);
        Files.write(directory.resolve("console"), new byte[0]);
        List<String> command = new ArrayList<>(by);
        command.addAll(List.of(program.toString(), "--unix", socket.toString(), directory.toString()));
        ProcessBuilder builder = new ProcessBuilder(command)
                .redirectOutput(directory.resolve("agent.log").toFile())
                .redirectErrorStream(true);
        Process process = builder.start();
        eventually("the agent listens", () -> {
            assertTrue(process.isAlive(), Files.readString(directory.resolve("agent.log")));
            return ListeningSockets.has(socket, process);
        });
        return new TestAgent(process, socket);
    }

    SocketChannel open() throws IOException {
        SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX);
        channel.connect(UnixDomainSocketAddress.of(socket));
        return channel;
    }

    GuestAgent connect() throws Exception {
        return GuestAgent.connect(open(), "test", TimeUnit.SECONDS.toMillis(LIMIT_S))
                .toCompletableFuture()
                .get(LIMIT_S, TimeUnit.SECONDS);
    }

    long pid() {
        return process.pid();
    }

    boolean isAlive() {
        return process.isAlive();
    }

    @Override
    public void close() throws IOException {
        process.descendants().forEach(ProcessHandle::destroyForcibly);
        process.destroyForcibly();
        process.onExit().join();
        Files.deleteIfExists(socket);
    }
}
