package dev.stardust.cluster.stream;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.aeron.driver.CongestionControl;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.media.UdpChannel;
import io.aeron.protocol.StatusMessageFlyweight;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.agrona.concurrent.UnsafeBuffer;
import org.agrona.concurrent.status.CountersManager;
import org.junit.jupiter.api.Test;

/** Tests both ends of the congestion control without a driver. */
class FlowTest {
    private static final int TERM_BITS = 20;
    private static final int TERM = 1 << TERM_BITS;
    private static final int WINDOW = CongestionWindow.INITIAL_BYTES;
    private static final long MS = 1_000_000;

    private final IncomingFlow incoming = new IncomingFlow(TERM, 1440, 0, closed -> {});

    private void receive(int termId, int offset, int length) {
        incoming.onPacket(termId, offset, length, length, 0);
    }

    private List<String> naks(int termId, int offset, int length, long nowMs) {
        List<String> naks = new ArrayList<>();
        incoming.requestMissing(
                termId, offset, length, nowMs * MS, (term, at, bytes) -> naks.add(term + ":" + at + "+" + bytes));
        return naks;
    }

    @Test
    void requestsAllGapsAtOnceAndRepeatsOnlyAfterARoundTrip() {
        incoming.onRttMeasurement(0, 50 * MS, null);
        receive(7, 0, 64);
        receive(7, 128, 64);
        receive(7, 512, 64);
        assertEquals(List.of("7:64+64", "7:192+320"), naks(7, 64, 64, 0));
        assertEquals(List.of(), naks(7, 64, 64, 55));
        receive(7, 64, 64);
        receive(7, 256, 64);
        receive(7, 640, 0); // A heartbeat reveals a lost tail.
        assertEquals(List.of("7:576+64"), naks(7, 192, 64, 60));
        assertEquals(List.of("7:192+64", "7:320+192"), naks(7, 192, 64, 80));
    }

    @Test
    void splitsAGapAtTheEndOfATermWhoseIdWrapsAround() {
        receive(Integer.MAX_VALUE, TERM - 128, 64);
        receive(Integer.MIN_VALUE, 32, 64);
        assertEquals(
                List.of(Integer.MAX_VALUE + ":" + (TERM - 64) + "+64", Integer.MIN_VALUE + ":0+32"),
                naks(Integer.MAX_VALUE, TERM - 64, 64, 0));
    }

    @Test
    void requestsAGapThatOnlyAeronKnows() {
        receive(7, 128, 64);
        assertEquals(List.of("7:0+128"), naks(7, 0, 128, 0));
    }

    @Test
    void boundsTheGapsAndIgnoresPacketsOutsideAnyWindow() {
        receive(7, 0, 32);
        receive(1_000_000, 0, 32);
        receive(7, -64, 32);
        receive(7, 64, Integer.MAX_VALUE);
        for (int i = 1; i < 1_000; i++) {
            receive(7, 64 * i, 32);
        }
        List<String> naks = naks(7, 32, 32, 0);
        assertEquals(StreamGaps.MAX_GAPS, naks.size());
        assertEquals("7:32+32", naks.get(0));
    }

    @Test
    void aGapDoesNotStopTheSenderUntilHalfATermIsBuffered() {
        long outcome = incoming.onTrackRebuild(0, 1_000, 0, 101_000, 1_000, 1_000, true);
        assertTrue(CongestionControl.shouldForceStatusMessage(outcome));
        assertEquals(100_000 + WINDOW, CongestionControl.receiverWindowLength(outcome));
        assertFalse(CongestionControl.shouldForceStatusMessage(
                incoming.onTrackRebuild(0, 1_000, 1_000, 102_440, 1_000, 1_000, false)));
        outcome = incoming.onTrackRebuild(0, 1_000, 1_000, 400_000, 1_000, 1_000, false);
        assertEquals(TERM / 2, CongestionControl.receiverWindowLength(outcome));
    }

    @Test
    void anIdleStreamSendsNoProbes() {
        assertTrue(incoming.shouldMeasureRtt(0));
        incoming.onRttMeasurementSent(0);
        receive(7, 0, 0);
        assertFalse(incoming.shouldMeasureRtt(1_000 * MS));
        receive(7, 0, 64);
        assertTrue(incoming.shouldMeasureRtt(1_000 * MS));
    }

    @Test
    void senderPacesOnlyWhenTheReceiverAsks() {
        CountersManager counters = new CountersManager(
                new UnsafeBuffer(ByteBuffer.allocateDirect(4096)), new UnsafeBuffer(ByteBuffer.allocateDirect(1024)));
        List<Boolean> nearby = new ArrayList<>();
        OutgoingFlow flow = new OutgoingFlow(nearby::add);
        flow.initialize(
                new MediaDriver.Context(),
                counters,
                UdpChannel.parse("aeron:udp?endpoint=127.0.0.1:1"),
                1,
                2,
                3,
                0,
                TERM);
        StatusMessageFlyweight status = new StatusMessageFlyweight(ByteBuffer.allocate(64))
                .consumptionTermOffset(1_000)
                .receiverWindowLength(500_000)
                .groupTag(10_000_000L);
        long limit = flow.onStatusMessage(status, null, 1_000, 0, TERM_BITS, 0);
        assertEquals(
                1_000,
                counters.getCounterValue(counters.findByTypeIdAndRegistrationId(OutgoingFlow.CONSUMED_COUNTER, 3)));

        limit = flow.onIdle(1_000 * MS, limit, limit, false);
        assertEquals(1_000 + OutgoingFlow.MIN_BURST_BYTES, limit, "idle time earns only one burst");
        for (int ms = 1; ms <= 20; ms++) {
            limit = flow.onIdle((1_000 + ms) * MS, limit, limit, false);
        }
        assertEquals(201_000 + OutgoingFlow.MIN_BURST_BYTES, limit);

        assertEquals(501_000, flow.onStatusMessage(status.groupTag(null), null, limit, 0, TERM_BITS, 0));

        assertEquals(List.of(false), nearby, "the window takes 50 ms at the rate");
        flow.onStatusMessage(status.groupTag(500_000_000L), null, limit, 0, TERM_BITS, 0);
        assertEquals(List.of(false, true), nearby, "the window takes 1 ms at the rate");

        flow.onStatusMessage(status.groupTag(10_000L), null, limit, 0, TERM_BITS, 0);
        assertEquals(limit + 10_000, flow.onIdle(3_000 * MS, limit, limit, false), "a slow stream still advances");
    }
}
