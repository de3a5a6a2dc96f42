package dev.stardust.cluster.stream;

import io.aeron.driver.CongestionControl;
import java.net.InetSocketAddress;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * The Aeron congestion control of one stream from another host. Used only by the driver's thread.
 *
 * <p>Aeron counts a window from the position that the subscriber has consumed, so one lost datagram would stall the
 * sender for a round trip. The announced window therefore adds the bytes that have arrived but are not consumed yet,
 * and the {@link CongestionWindow} limits only the bytes in flight.
 */
final class IncomingFlow implements CongestionControl {
    private static final int REPORTS_PER_WINDOW = 16;
    private static final int PROBES_PER_INTERVAL = 4;

    /** Added to the round-trip time before a retransmission is requested again. The sender ignores earlier requests. */
    private static final long NAK_MARGIN_NS = TimeUnit.MILLISECONDS.toNanos(10);

    private final int termBytes;
    private final CongestionWindow window;
    private final Consumer<IncomingFlow> onClose;

    // Positions for the gaps count from the term of the first packet, because Aeron does not pass the initial term.
    private StreamGaps gaps;
    private int firstTermId;

    private int announcedBytes;
    private long reportedArrival;
    private int reportEveryBytes;
    private boolean wantsProbe = true;
    private long nextProbeNs;

    IncomingFlow(int termBytes, int datagramBytes, long nowNs, Consumer<IncomingFlow> onClose) {
        this.termBytes = termBytes;
        this.onClose = onClose;
        window = new CongestionWindow(datagramBytes, maxWindowLength());
        announcedBytes = window.bytes();
        nextProbeNs = nowNs;
    }

    /**
     * Records a data packet or a heartbeat.
     *
     * @param streamBytes the packet's length in the stream, with its padding
     * @param wireBytes the packet's length on the link; 0 for a heartbeat
     */
    void onPacket(int termId, int termOffset, int streamBytes, int wireBytes, long nowNs) {
        if (termOffset < 0 || streamBytes < 0 || termOffset > termBytes - streamBytes) {
            return;
        }
        if (gaps == null) {
            firstTermId = termId;
            gaps = new StreamGaps(termBytes, termOffset);
        }
        long from = position(termId, termOffset);
        window.onLost(gaps.onReceived(from, from + streamBytes));
        if (wireBytes > 0) {
            window.onReceived(wireBytes, nowNs);
            wantsProbe = true;
        }
    }

    /** Sends one NAK. */
    @FunctionalInterface
    interface Naks {
        void send(int termId, int termOffset, int length);
    }

    /** Sends the NAKs that are due, given the first gap. Aeron calls this repeatedly while there is a gap. */
    void requestMissing(int termId, int termOffset, int length, long nowNs, Naks naks) {
        if (gaps == null) {
            naks.send(termId, termOffset, length);
            return;
        }
        gaps.request(
                position(termId, termOffset),
                length,
                nowNs,
                window.rttNs() * 5 / 4 + NAK_MARGIN_NS,
                (position, bytes) -> naks.send(
                        firstTermId + (int) Math.floorDiv(position, termBytes),
                        Math.floorMod(position, termBytes),
                        bytes));
    }

    private long position(int termId, int termOffset) {
        int terms = termId - firstTermId; // Term ids wrap around.
        return (long) terms * termBytes + termOffset;
    }

    long pacingBytesPerSecond() {
        return window.pacingBytesPerSecond();
    }

    @Override
    public boolean shouldMeasureRtt(long nowNs) {
        return wantsProbe && nowNs - nextProbeNs >= 0;
    }

    @Override
    public void onRttMeasurementSent(long nowNs) {
        wantsProbe = false;
        nextProbeNs = nowNs + window.intervalNs() / PROBES_PER_INTERVAL;
    }

    @Override
    public void onRttMeasurement(long nowNs, long rttNs, InetSocketAddress source) {
        window.onRtt(rttNs);
    }

    @Override
    public long onTrackRebuild(
            long nowNs,
            long consumed,
            long reportedConsumed,
            long highest,
            long rebuiltBefore,
            long rebuilt,
            boolean lossOccurred) {
        // The highest position omits the length of trailing padding.
        long arrived = Math.max(highest, rebuilt);
        boolean report = arrived - reportedArrival > reportEveryBytes || consumed - reportedConsumed > reportEveryBytes;
        if (report) {
            reportedArrival = arrived;
            reportEveryBytes = Math.min(window.bytes() / REPORTS_PER_WINDOW, StreamSender.REPORTED_BYTES / 2);
            announcedBytes = (int) Math.min(maxWindowLength(), Math.max(0, arrived - consumed) + window.bytes());
        }
        return CongestionControl.packOutcome(announcedBytes, report);
    }

    @Override
    public int initialWindowLength() {
        return announcedBytes;
    }

    @Override
    public int maxWindowLength() {
        return termBytes / 2;
    }

    @Override
    public void close() {
        onClose.accept(this);
    }
}
