package dev.stardust.hypervisor.virtio.fs;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.libc.EventFd;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.hypervisor.virtio.RemoteQueue;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class VhostUserTest {
    private static final long FEATURES = 0x1_7000_0000L;

    @TempDir
    Path directory;

    /** A received vhost-user message. */
    private record Message(int request, int flags, ByteBuffer payload) {}

    /** A fake vhost-user backend that records all messages and replies as configured. */
    private final class Program implements AutoCloseable {
        private final ServerSocketChannel listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        private final BlockingQueue<Message> heard = new LinkedBlockingQueue<>();
        private final long refusal;
        private final int answers;

        /**
         * Starts listening.
         *
         * @param refusal the value that acknowledges messages without a reply of their own
         * @param answers the number of valid replies, after which replies are invalid
         */
        Program(long refusal, int answers) throws IOException {
            this.refusal = refusal;
            this.answers = answers;
            listener.bind(UnixDomainSocketAddress.of(directory.resolve("sock")));
            Thread thread = new Thread(this::run, "vhost-user-program");
            thread.setDaemon(true);
            thread.start();
        }

        private ByteBuffer read(SocketChannel from, int bytes) throws IOException {
            ByteBuffer all = ByteBuffer.allocate(bytes).order(ByteOrder.nativeOrder());
            while (all.hasRemaining()) {
                if (from.read(all) < 0) {
                    throw new IOException("over");
                }
            }
            return all.flip();
        }

        private void run() {
            int answered = 0;
            try (SocketChannel connection = listener.accept()) {
                while (true) {
                    ByteBuffer header = read(connection, VhostUser.HEADER_BYTES);
                    int request = header.getInt();
                    int flags = header.getInt();
                    heard.add(new Message(request, flags, read(connection, header.getInt())));
                    long answer =
                            switch (request) {
                                case VhostUser.GET_FEATURES -> FEATURES;
                                case VhostUser.GET_PROTOCOL_FEATURES -> -1;
                                case VhostUser.GET_VRING_BASE -> 7L << 32;
                                default -> refusal;
                            };
                    boolean asks = request == VhostUser.GET_FEATURES
                            || request == VhostUser.GET_PROTOCOL_FEATURES
                            || request == VhostUser.GET_VRING_BASE;
                    if (asks || (flags & VhostUser.NEEDS_REPLY) != 0) {
                        ByteBuffer reply = ByteBuffer.allocate(20).order(ByteOrder.nativeOrder());
                        reply.putInt(answered++ < answers ? request : 99);
                        reply.putInt(VhostUser.VERSION | VhostUser.IS_REPLY)
                                .putInt(8)
                                .putLong(answer);
                        connection.write(reply.flip());
                    }
                }
            } catch (IOException e) {
                heard.add(new Message(-1, 0, ByteBuffer.allocate(0)));
            }
        }

        Message next(int request) throws InterruptedException {
            Message message = heard.poll(20, TimeUnit.SECONDS);
            assertEquals(request, message.request());
            assertEquals(VhostUser.VERSION, message.flags() & 7);
            return message;
        }

        @Override
        public void close() throws IOException {
            listener.close();
        }
    }

    private static void assertWords(Message message, long... words) {
        ByteBuffer payload = message.payload();
        assertEquals(words.length * Long.BYTES, payload.remaining());
        for (long word : words) {
            assertEquals(word, payload.getLong(), "request " + message.request());
        }
    }

    @Test
    void sendsMemoryTableAndQueueSetup() throws Exception {
        long seed = System.nanoTime();
        Random random = new Random(seed);
        // Whole words of a bitmap below the hole.
        long low = (1L + random.nextInt(8)) << 18;
        long high = (long) random.nextInt(8) << 12;
        try (GuestMemory memory = GuestMemory.create(new MemoryLayout(low, high));
                Program program = new Program(0, 99);
                VhostUser user = VhostUser.connect(directory.resolve("sock").toString());
                EventFd kick = new EventFd()) {
            program.next(VhostUser.GET_FEATURES);
            program.next(VhostUser.SET_OWNER);
            program.next(VhostUser.GET_PROTOCOL_FEATURES);
            assertWords(program.next(VhostUser.SET_PROTOCOL_FEATURES), VhostUser.REPLY_ACK);

            user.begin(1L << 32, memory);
            assertWords(program.next(VhostUser.SET_FEATURES), (1L << 32) | VhostUser.PROTOCOL_FEATURES);
            long at = memory.address();
            assertWords(
                    program.next(VhostUser.SET_MEM_TABLE),
                    high == 0
                            ? new long[] {1, 0, low, at, 0}
                            : new long[] {2, 0, low, at, 0, 1L << 32, high, at + low, low});

            int index = random.nextInt(2);
            long descriptors = random.nextInt(1 << 18);
            long driver = random.nextInt(1 << 18);
            long used = high == 0 ? random.nextInt(1 << 18) : 1L << 32;
            int size = 1 << random.nextInt(10);
            user.start(index, new RemoteQueue(size, descriptors, driver, used, kick), memory, kick.fd());
            assertWords(program.next(VhostUser.SET_VRING_NUM), ((long) size << 32) | index);
            assertWords(program.next(VhostUser.SET_VRING_BASE), index);
            assertWords(
                    program.next(VhostUser.SET_VRING_ADDR),
                    index,
                    at + descriptors,
                    high == 0 ? at + used : at + low,
                    at + driver,
                    0);
            assertWords(program.next(VhostUser.SET_VRING_CALL), index);
            assertWords(program.next(VhostUser.SET_VRING_KICK), index);
            assertWords(program.next(VhostUser.SET_VRING_ENABLE), (1L << 32) | index);
            user.stop(index);
            assertWords(program.next(VhostUser.GET_VRING_BASE), index);
            assertTrue(!user.isOver());
        } catch (AssertionError | RuntimeException e) {
            throw new AssertionError("seed " + seed, e);
        }
    }

    @Test
    void refusalOrInvalidReplyIsAnError() throws Exception {
        for (int answers : List.of(0, 1, 99)) {
            try (Program program = new Program(answers == 99 ? 1 : 0, answers);
                    GuestMemory memory = GuestMemory.create(1 << 18)) {
                IllegalStateException refused = assertThrows(IllegalStateException.class, () -> {
                    try (VhostUser user =
                            VhostUser.connect(directory.resolve("sock").toString())) {
                        user.begin(0, memory);
                    }
                });
                assertTrue(
                        refused.getMessage().contains(answers == 99 ? "refused" : "invalid reply"),
                        refused::getMessage);
                while (program.heard.take().request() >= 0) {
                    // The backend also sees the disconnect.
                }
            }
            Files.delete(directory.resolve("sock"));
        }
    }

    @Test
    void whatItDoesNotKnowIsNotAskedOfIt() throws Exception {
        try (Program program = new Program(0, 99);
                VhostUser user = VhostUser.connect(directory.resolve("sock").toString());
                GuestMemory memory = GuestMemory.create(1 << 18)) {
            program.next(VhostUser.GET_FEATURES);
            assertThrows(IllegalStateException.class, () -> user.begin(1L << 40, memory));
        }
    }
}
