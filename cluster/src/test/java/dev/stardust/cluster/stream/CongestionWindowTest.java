package dev.stardust.cluster.stream;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs the window against a simulated link, in simulated time. */
class CongestionWindowTest {
    private static final int DATAGRAM = 1440;
    private static final long MS = 1_000_000;
    private static final long TICK_NS = MS / 4;

    @ParameterizedTest
    @CsvSource({"1000, 1, 0", "100, 50, 0.001", "100, 50, 0.01", "1000, 50, 0.001", "100, 200, 0"})
    void fillsTheLinkAndKeepsItsQueueShort(int megabits, int rttMs, double loss) {
        Link link = new Link(megabits, rttMs, loss, 1_000);
        Stream stream = link.add();
        link.run(Math.max(100, 25 * rttMs));
        link.run(1_000);
        assertTrue(link.share(stream) > 0.95, "share " + link.share(stream));
        assertTrue(link.longestQueueMs < Math.max(20, rttMs / 5), "queue " + link.longestQueueMs);
    }

    @Test
    void opensWithinHalfASecondOnALongLink() {
        Link link = new Link(100, 50, 0.001, 25);
        Stream stream = link.add();
        link.run(400);
        link.run(200);
        assertTrue(link.share(stream) > 0.9, "share " + link.share(stream));
    }

    @Test
    void streamsThatStartLaterShareTheLink() {
        Link link = new Link(1000, 1, 0, 1_000);
        for (int i = 0; i < 4; i++) {
            link.add();
            link.run(500);
        }
        link.run(500);
        link.streams.forEach(stream -> assertTrue(link.share(stream) > 0.15, "share " + link.share(stream)));
        assertTrue(link.longestQueueMs < 25, "queue " + link.longestQueueMs);
    }

    @Test
    void backsOffWhenASmallBufferOverflows() {
        Link link = new Link(1000, 1, 0, 1);
        Stream stream = link.add();
        link.run(300);
        link.run(1_000);
        assertTrue(link.share(stream) > 0.85, "share " + link.share(stream));
        assertTrue(link.overflows * DATAGRAM < 0.04 * stream.deliveredBytes, "overflows " + link.overflows);
    }

    @Test
    void sparseTrafficKeepsTheWindow() {
        Link link = new Link(100, 50, 0, 25);
        CongestionWindow window = link.add().window;
        link.run(2_000);
        int before = 0;
        for (int i = 1; i <= 100; i++) {
            before = i == 2 ? window.bytes() : before;
            window.onRtt(50 * MS);
            window.onReceived(DATAGRAM, link.nowNs + i * 100L * MS);
        }
        assertTrue(before > 625_000, "window " + before);
        assertEquals(before, window.bytes());
    }

    private static final class Stream {
        final CongestionWindow window = new CongestionWindow(DATAGRAM, 8 << 20);

        /** The status messages on their way: arrival time, limit and pacing rate. */
        final Queue<long[]> statuses = new ArrayDeque<>();

        long[] status = {0, CongestionWindow.INITIAL_BYTES, 0};
        long sent;
        long arrived;
        double credit;
        long deliveredBytes;
    }

    private record Packet(Stream stream, long position) {}

    /** A drop-tail queue in front of a link. The whole round trip is on the way of the status messages. */
    private static final class Link {
        final List<Stream> streams = new ArrayList<>();
        final Queue<Packet> queue = new ArrayDeque<>();
        final Random random = new Random(1);
        final double bytesPerNs;
        final long rttNs;
        final double loss;
        final int bufferMs;
        long nowNs;
        double credit;

        // Measured during the latest run.
        long runNs;
        double longestQueueMs;
        long overflows;

        Link(int megabits, int rttMs, double loss, int bufferMs) {
            bytesPerNs = megabits / 8000.0;
            rttNs = rttMs * MS;
            this.loss = loss;
            this.bufferMs = bufferMs;
        }

        Stream add() {
            streams.add(new Stream());
            return streams.get(streams.size() - 1);
        }

        double share(Stream stream) {
            return stream.deliveredBytes / (bytesPerNs * runNs);
        }

        double queueMs() {
            return queue.size() * DATAGRAM / bytesPerNs / MS;
        }

        void run(int ms) {
            runNs = ms * MS;
            longestQueueMs = 0;
            overflows = 0;
            streams.forEach(stream -> stream.deliveredBytes = 0);
            for (long endNs = nowNs + runNs; nowNs < endNs; nowNs += TICK_NS) {
                streams.forEach(this::send);
                deliver();
                longestQueueMs = Math.max(longestQueueMs, queueMs());
                streams.forEach(this::report);
            }
        }

        void send(Stream stream) {
            while (!stream.statuses.isEmpty() && stream.statuses.peek()[0] <= nowNs) {
                stream.status = stream.statuses.remove();
            }
            long rate = stream.status[2];
            stream.credit = rate == 0 ? Integer.MAX_VALUE : stream.credit % DATAGRAM + rate * TICK_NS / 1e9;
            for (; stream.credit >= DATAGRAM && stream.sent + DATAGRAM <= stream.status[1]; stream.sent += DATAGRAM) {
                stream.credit -= DATAGRAM;
                if (queueMs() < bufferMs) {
                    queue.add(new Packet(stream, stream.sent));
                } else {
                    overflows++;
                }
            }
        }

        void deliver() {
            for (credit = credit % DATAGRAM + bytesPerNs * TICK_NS;
                    credit >= DATAGRAM && !queue.isEmpty();
                    credit -= DATAGRAM) {
                Packet packet = queue.remove();
                Stream stream = packet.stream();
                if (random.nextDouble() >= loss) {
                    stream.window.onLost(packet.position() - stream.arrived);
                    stream.window.onReceived(DATAGRAM, nowNs);
                    stream.arrived = packet.position() + DATAGRAM;
                    stream.deliveredBytes += DATAGRAM;
                }
            }
        }

        void report(Stream stream) {
            if (nowNs % (4 * MS) == 0) {
                stream.window.onRtt(rttNs + (long) (queueMs() * MS));
            }
            stream.statuses.add(new long[] {
                nowNs + rttNs, stream.arrived + stream.window.bytes(), stream.window.pacingBytesPerSecond()
            });
        }
    }
}
