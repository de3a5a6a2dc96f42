package dev.stardust.chaos.net;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.stream.AeronDriver;
import dev.stardust.cluster.stream.FrameHandler;
import dev.stardust.cluster.stream.StreamReceiver;
import dev.stardust.cluster.stream.StreamSender;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.hypervisor.libc.Sockets;
import java.nio.file.Path;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Runs a stream between two media drivers over a link with delay and loss. Needs root. */
@Timeout(60)
class LongLinkTest {
    private static final int FRAME_BYTES = 50_000;
    private static final int FRAMES = 100;
    private static final int DATAGRAM_BYTES = 1440;

    @TempDir
    private Path directory;

    /** The driver's threads inherit the namespace. */
    private AeronDriver driverIn(Network.Namespace host) throws Exception {
        return NamespaceThread.start(
                        host,
                        () -> AeronDriver.start(directory.resolve(host.name()), DATAGRAM_BYTES, Sockets::setOption))
                .get();
    }

    @Test
    void aLossyLinkDeliversEverythingWithFewRetransmissions() throws Exception {
        try (ShapedLink link = ShapedLink.create("sdlong", "10.220.0.", new ShapedLink.Shape(100, 50, 0.01));
                AeronDriver near = driverIn(link.first());
                AeronDriver far = driverIn(link.second());
                StreamTransport source =
                        StreamTransport.connect(near.directory(), link.first().address() + ":7703");
                StreamTransport target =
                        StreamTransport.connect(far.directory(), link.second().address() + ":7703");
                StreamReceiver receiver = target.openReceiver();
                StreamSender sender = source.openSender(receiver.session())) {
            FrameHandler accept = (buffer, offset, length) -> true;
            UnsafeBuffer payload = new UnsafeBuffer(new byte[FRAME_BYTES]);
            for (int sent = 0; sent < FRAMES; ) {
                if (sender.offer(payload, 0, FRAME_BYTES)) {
                    sent++;
                } else if (receiver.poll(accept, 256) == 0) {
                    Thread.sleep(1);
                }
            }
            for (long mark = sender.mark(); !sender.isTaken(mark); Thread.sleep(1)) {
                receiver.poll(accept, 256);
            }
            assertEquals(sender.sent(), receiver.receipt());

            // Headers add 5.5%.
            double overhead = (double) link.sentBytes(link.first()) / (FRAMES * FRAME_BYTES);
            assertTrue(overhead > 1.05 && overhead < 1.5, "bytes on the link per byte of payload: " + overhead);
        }
    }
}
