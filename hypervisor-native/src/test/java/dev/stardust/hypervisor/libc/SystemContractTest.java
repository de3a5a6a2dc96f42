package dev.stardust.hypervisor.libc;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the socket and process behaviour that all operating systems share. */
@Timeout(60)
class SystemContractTest {
    @TempDir
    Path directory;

    private static LocalListener listener(boolean linux, Path path) {
        return linux ? new LinuxListener(path, 4) : new JavaListener(path, 4);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void listenerReplacesOnlyStaleSocket(boolean linux) throws IOException {
        Path path = directory.resolve("s");
        listener(linux, path).close();
        try (LocalListener listener = listener(linux, path)) {
            assertFalse(OwnerOnly.isExposed(path));
            assertNull(listener.accept(1));
            listener.wake();
            assertNull(listener.accept(-1));
            assertThrows(RuntimeException.class, () -> listener(linux, path));
        }
        Path file = Files.writeString(directory.resolve("file"), "mine");
        assertThrows(RuntimeException.class, () -> listener(linux, file));
        assertEquals("mine", Files.readString(file));
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void transfersBothWaysUntilDisconnect(boolean linux) throws Exception {
        Path path = directory.resolve("s");
        try (LocalListener listener = listener(linux, path);
                SocketChannel client = SocketChannel.open(UnixDomainSocketAddress.of(path));
                LocalListener.Connection connection = listener.accept(-1);
                MappedMemory memory = MappedMemory.anonymous(4096)) {
            client.write(ByteBuffer.wrap(new byte[] {1, 2, 3}));
            assertEquals(3, connection.receive(memory.address(), 100));
            CompletableFuture<Long> more =
                    CompletableFuture.supplyAsync(() -> connection.receive(memory.address() + 100, 1));
            assertEquals(2, connection.send(memory.address() + 1, 2));
            connection.hangUp();
            assertTrue(more.get() < 1);
            assertTrue(connection.send(memory.address(), 1) < 0);
            assertArrayEquals(new byte[] {2, 3}, Channels.newInputStream(client).readAllBytes());
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void processStartTimeIsStableUntilExit(boolean linux) throws Exception {
        HostFacts facts = linux ? new LinuxFacts() : new JavaFacts();
        Process child = new ProcessBuilder("sleep", "60").start();
        try {
            long start = facts.startOf(child.pid()).orElseThrow();
            assertTrue(start > facts.startOf(ProcessHandle.current().pid()).orElseThrow());
            assertEquals(start, facts.startOf(child.pid()).orElseThrow());
        } finally {
            child.destroyForcibly().waitFor();
        }
        assertTrue(facts.startOf(child.pid()).isEmpty());
        assertTrue(facts.memoryMib() > 100);
        assertFalse(facts.processor().isEmpty() || facts.processor().contains("MHz"));
    }
}
