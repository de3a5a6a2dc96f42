package dev.stardust.vm.host.service;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.host.ConsoleOutput;
import dev.stardust.vm.spec.device.Console;
import dev.stardust.vm.worker.protocol.CreateMachine;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(30)
class ConsolesTest {
    private static final long SECOND_NS = 1_000_000_000L;

    @TempDir
    Path dir;

    private long nowNs;
    private Consoles consoles;
    private ServerSocketChannel console;

    @BeforeEach
    void open() throws IOException {
        consoles = new Consoles(dir, Runnable::run, () -> nowNs);
        Files.createDirectory(dir.resolve("web"));
        console = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        console.bind(UnixDomainSocketAddress.of(dir.resolve("web").resolve(CreateMachine.CONSOLE)));
    }

    @AfterEach
    void close() throws IOException {
        consoles.close();
        console.close();
    }

    private ConsoleOutput exchange(String session, String input) {
        return consoles.exchange("web", session, false, input.getBytes(StandardCharsets.US_ASCII))
                .toCompletableFuture()
                .join();
    }

    private static void print(SocketChannel guest, String text) throws IOException {
        guest.write(ByteBuffer.wrap(text.getBytes(StandardCharsets.US_ASCII)));
    }

    private static String typed(SocketChannel guest, int length) throws IOException {
        ByteBuffer buffer = ByteBuffer.allocate(length);
        while (buffer.hasRemaining() && guest.read(buffer) >= 0) {}
        return new String(buffer.array(), 0, buffer.position(), StandardCharsets.US_ASCII);
    }

    @Test
    void forwardsInputAndOutput() throws IOException {
        assertEquals(3, exchange("s", "ls\n").taken());
        try (SocketChannel guest = console.accept()) {
            assertEquals("ls\n", typed(guest, 3));
            print(guest, "a b c\n");
            ConsoleOutput part = exchange("s", "");
            assertArrayEquals("a b c\n".getBytes(StandardCharsets.US_ASCII), part.data());
            assertFalse(part.ended());
            assertEquals(0, exchange("s", "").data().length);
        }
    }

    @Test
    void prefersVirtioConsoleUnlessSerialIsRequested() throws IOException {
        Path socket = dir.resolve("web").resolve(Console.SOCKET);
        try (ServerSocketChannel terminal = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            terminal.bind(UnixDomainSocketAddress.of(socket));
            assertTrue(exchange("virtio", "x").sized());
            terminal.accept().close();
            ConsoleOutput serial = consoles.exchange("web", "serial", true, new byte[0])
                    .toCompletableFuture()
                    .join();
            assertFalse(serial.sized());
            console.accept().close();
        }
    }

    @Test
    void reportsCloseAfterLastOutput() throws IOException {
        exchange("s", "");
        SocketChannel guest = console.accept();
        print(guest, "bye");
        guest.close();
        ConsoleOutput last = exchange("s", "");
        assertEquals("bye", new String(last.data(), StandardCharsets.US_ASCII));
        assertTrue(last.ended());
        assertEquals("", last.error());
    }

    @Test
    void acceptsOnlyPartOfInputWhenGuestDoesNotRead() throws IOException {
        String much = "x".repeat(4 << 20);
        int taken = exchange("s", much).taken();
        assertTrue(taken > 0 && taken < much.length(), "taken " + taken);
        assertEquals(0, exchange("s", "y").taken());
    }

    @Test
    void keepsSessionsSeparate() throws IOException {
        exchange("a", "");
        try (SocketChannel guestOfA = console.accept()) {
            exchange("b", "");
            try (SocketChannel guestOfB = console.accept()) {
                print(guestOfA, "a");
                print(guestOfB, "b");
                assertEquals('a', exchange("a", "").data()[0]);
                assertEquals('b', exchange("b", "").data()[0]);
            }
        }
    }

    @Test
    void closesIdleSession() throws IOException {
        exchange("idle", "");
        exchange("busy", "");
        try (SocketChannel idle = console.accept();
                SocketChannel busy = console.accept()) {
            nowNs += 20 * SECOND_NS;
            exchange("busy", "");
            nowNs += 20 * SECOND_NS;
            exchange("busy", "x");
            assertEquals("", typed(idle, 1));
            assertEquals("x", typed(busy, 1));
        }
    }

    @Test
    void failsForVmWithoutConsole() throws IOException {
        ConsoleOutput part = consoles.exchange("other", "s", false, new byte[0])
                .toCompletableFuture()
                .join();
        assertEquals(
                "cannot connect to the console of VM other: the VM is not running, or has no console", part.error());
        console.close();
        assertTrue(exchange("s", "").error().startsWith("cannot connect to the console of VM web: "));
    }
}
