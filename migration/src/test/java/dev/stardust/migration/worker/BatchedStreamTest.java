package dev.stardust.migration.worker;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.stream.AeronDriver;
import dev.stardust.cluster.stream.SocketOptions;
import dev.stardust.cluster.stream.StreamIdle;
import dev.stardust.cluster.stream.StreamReceipt;
import dev.stardust.cluster.stream.StreamReceiver;
import dev.stardust.cluster.stream.StreamSender;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.hypervisor.libc.Sockets;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.nio.file.Path;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import org.agrona.concurrent.IdleStrategy;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests streams between media drivers with and without UDP segmentation and receive offload. */
@Timeout(120)
class BatchedStreamTest {

    private static final int DATAGRAM = 1440;
    private static final int FRAMES = 150;
    private static final int WAIT_MS = 30_000;
    private static final int SOL_SOCKET = 1;
    private static final int SO_NO_CHECK = 11;
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

    @TempDir
    Path directory;

    /** Linux does not segment for a socket without checksums. */
    private boolean refused;

    @Test
    void fallsBackToSingleDatagramsWhenBatchesAreRefused() throws Exception {
        refused = true;
        carry(true, true, freePort(), StreamTransport.DEFAULT_MTU_BYTES, UnaryOperator.identity());
    }

    @ParameterizedTest
    @CsvSource({"true,true,8192", "true,false,8192", "false,true,8192", "true,true,4096"})
    void framesOfAllSizesArriveIntact(boolean cuts, boolean joins, int mtuBytes) throws Exception {
        carry(cuts, joins, freePort(), mtuBytes, UnaryOperator.identity());
    }

    @Test
    void datagramsStayWithinMtuAndLostOnesAreResent() throws Exception {
        int port = freePort();
        AtomicInteger largest = new AtomicInteger();
        AtomicInteger lost = new AtomicInteger();
        try (DatagramSocket relay = new DatagramSocket(0, LOOPBACK)) {
            relay.setReceiveBufferSize(2 << 20);
            Thread relaying = new Thread(() -> relay(relay, port, largest, lost));
            relaying.start();
            carry(
                    true,
                    true,
                    port,
                    StreamTransport.DEFAULT_MTU_BYTES,
                    to -> new StreamSession(
                            "127.0.0.1:" + relay.getLocalPort(),
                            to.streamId(),
                            to.sessionId(),
                            to.token(),
                            to.mtuBytes(),
                            null,
                            null));
        }
        assertEquals(DATAGRAM, largest.get());
        assertTrue(lost.get() > 5, lost + " were lost");
    }

    private static void relay(DatagramSocket relay, int port, AtomicInteger largest, AtomicInteger lost) {
        Random random = new Random(2);
        SocketAddress sender = null;
        byte[] bytes = new byte[1 << 16];
        try {
            while (true) {
                DatagramPacket packet = new DatagramPacket(bytes, bytes.length);
                relay.receive(packet);
                boolean back = packet.getPort() == port;
                sender = back ? sender : packet.getSocketAddress();
                largest.accumulateAndGet(packet.getLength(), Math::max);
                packet.setSocketAddress(back ? sender : new InetSocketAddress(LOOPBACK, port));
                if (!back && random.nextInt(200) == 0) {
                    lost.incrementAndGet();
                } else {
                    relay.send(packet);
                }
            }
        } catch (IOException e) {
            assertTrue(relay.isClosed(), e.toString());
        }
    }

    private static int freePort() throws IOException {
        try (DatagramSocket free = new DatagramSocket(0, LOOPBACK)) {
            return free.getLocalPort();
        }
    }

    private static byte[] frame(int number) {
        Random random = new Random(number);
        byte[] bytes = new byte[1 + random.nextInt(number % 3 == 0 ? 120_000 : 3_000)];
        random.nextBytes(bytes);
        return bytes;
    }

    private void carry(boolean cuts, boolean joins, int port, int mtuBytes, UnaryOperator<StreamSession> way)
            throws Exception {
        Set<Integer> taken = ConcurrentHashMap.newKeySet();
        SocketOptions linux = (fd, level, name, value) -> {
            boolean set = Sockets.setOption(fd, level, name, value);
            if (refused) {
                assertTrue(Sockets.setOption(fd, SOL_SOCKET, SO_NO_CHECK, 1));
            }
            if (set && level != SOL_SOCKET) {
                taken.add(name);
            }
            return set;
        };
        try (AeronDriver source =
                        AeronDriver.start(directory.resolve("a"), DATAGRAM, cuts ? linux : SocketOptions.NONE);
                AeronDriver target =
                        AeronDriver.start(directory.resolve("b"), DATAGRAM, joins ? linux : SocketOptions.NONE);
                StreamTransport from = StreamTransport.connect(source.directory(), "");
                StreamTransport to = StreamTransport.connect(target.directory(), "127.0.0.1:" + port);
                StreamReceiver receiver = to.openReceiver(mtuBytes);
                StreamSender sender = from.openSender(way.apply(receiver.session()))) {
            CompletableFuture<StreamReceipt> sent = CompletableFuture.supplyAsync(() -> {
                for (int number = 0; number < FRAMES; number++) {
                    byte[] bytes = frame(number);
                    sender.send(new UnsafeBuffer(bytes), 0, bytes.length, WAIT_MS);
                }
                return sender.finish(WAIT_MS);
            });
            AtomicInteger got = new AtomicInteger();
            IdleStrategy idle = StreamIdle.napping(1);
            while (!receiver.ended() && !sent.isCompletedExceptionally()) {
                idle.idle(receiver.poll(
                        (buffer, offset, length) -> {
                            byte[] bytes = new byte[length];
                            buffer.getBytes(offset, bytes);
                            assertArrayEquals(frame(got.getAndIncrement()), bytes);
                            return true;
                        },
                        64));
            }
            assertEquals(sent.get(), receiver.receipt());
            assertEquals(FRAMES, got.get());
            assertEquals(cuts && joins ? 2 : 1, taken.size(), "options that this kernel took");
        }
    }
}
