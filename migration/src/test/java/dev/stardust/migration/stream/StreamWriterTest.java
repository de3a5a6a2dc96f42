package dev.stardust.migration.stream;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.stream.AeronDriver;
import dev.stardust.cluster.stream.StreamReceiver;
import dev.stardust.cluster.stream.StreamSender;
import dev.stardust.cluster.stream.StreamTransport;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class StreamWriterTest {
    private static final int FRAME_BYTES = 25_000;

    /** At this rate, the frames of the last round would outlast the test's timeout. */
    private static final long BYTES_PER_SECOND = 1_000;

    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void onlyTheLastRoundIgnoresTheBudgetOfTheNode(@TempDir Path directory) throws Exception {
        String endpoint;
        try (DatagramSocket free = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            endpoint = "127.0.0.1:" + free.getLocalPort();
        }
        try (AeronDriver node = AeronDriver.start(directory.resolve("aeron"));
                StreamTransport worker = StreamTransport.connect(node.directory(), endpoint);
                StreamReceiver receiver = worker.openReceiver();
                StreamSender sender = worker.openSender(receiver.session())) {
            node.budget().limitTo(BYTES_PER_SECOND);
            StreamWriter live = new StreamWriter(sender);
            live.awaitTarget();
            CompletableFuture<Void> waiting =
                    CompletableFuture.runAsync(() -> live.send(FRAME_BYTES, (buffer, offset) -> {}));
            eventually(() -> assertTrue(node.budget().reserve(0) != 0));

            StreamWriter last = new StreamWriter(sender);
            last.hurry(false);
            for (int i = 0; i < 10; i++) {
                last.send(FRAME_BYTES, (buffer, offset) -> {});
            }
            assertFalse(node.budget().isReplicationExempt());
            last.hurry(true);
            assertTrue(node.budget().isReplicationExempt());

            live.cancel();
            assertInstanceOf(
                    CancellationException.class,
                    assertThrows(CompletionException.class, waiting::join).getCause());
            assertEquals(10 * FRAME_BYTES, last.bytes());
        }
    }
}
