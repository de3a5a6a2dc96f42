package dev.stardust.cluster.stream;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.aeron.driver.NetworkPublication;
import io.aeron.protocol.DataHeaderFlyweight;
import io.aeron.protocol.HeaderFlyweight;
import java.nio.ByteBuffer;
import java.nio.channels.DatagramChannel;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.agrona.BitUtil;
import org.junit.jupiter.api.Test;

class DatagramsTest {

    private static final int DATAGRAM = 1440;

    private final ByteBuffer frames = ByteBuffer.allocateDirect(1 << 17);

    private void frame(int type, int stream, int termOffset, int length) {
        DataHeaderFlyweight header = new DataHeaderFlyweight();
        header.wrap(frames, frames.position(), DataHeaderFlyweight.HEADER_LENGTH);
        header.streamId(stream).termOffset(termOffset).headerType(type).frameLength(length);
        boolean headerAlone = type == HeaderFlyweight.HDR_TYPE_PAD || length == 0;
        frames.position(
                frames.position() + (headerAlone ? DataHeaderFlyweight.HEADER_LENGTH : BitUtil.align(length, 32)));
    }

    private void data(int... lengths) {
        for (int length : lengths) {
            frame(HeaderFlyweight.HDR_TYPE_DATA, 1, frames.position(), length);
        }
    }

    @Test
    void aBatchEndsWithItsFirstShortDatagram() {
        data(DATAGRAM, 700, 736, 100, 64, DATAGRAM);
        assertEquals(2 * DATAGRAM, Datagrams.end(frames, DATAGRAM, frames.position(), DATAGRAM));
        assertEquals(2 * DATAGRAM + 192, Datagrams.batchEnd(frames, 0, frames.position(), DATAGRAM));
    }

    @Test
    void aFrameThatIsLargerThanADatagramIsInNoBatch() {
        data(DATAGRAM, 8192);
        assertEquals(DATAGRAM, Datagrams.batchEnd(frames, 0, frames.position(), DATAGRAM));
        assertEquals(frames.position(), Datagrams.end(frames, DATAGRAM, frames.position(), DATAGRAM));
    }

    @Test
    void batchRespectsKernelSegmentLimit() {
        data(IntStream.generate(() -> 512).limit(100).toArray());
        assertEquals(64 * 512, Datagrams.batchEnd(frames, 0, frames.position(), 512));
    }

    @Test
    void coalescedDatagramsAreSplitAtGapsOtherStreamsPaddingAndHeartbeats() {
        data(DATAGRAM, DATAGRAM);
        frame(HeaderFlyweight.HDR_TYPE_DATA, 1, 3 * DATAGRAM, DATAGRAM);
        frame(HeaderFlyweight.HDR_TYPE_DATA, 2, 4 * DATAGRAM, DATAGRAM);
        frame(HeaderFlyweight.HDR_TYPE_PAD, 2, 5 * DATAGRAM, 4096);
        frame(HeaderFlyweight.HDR_TYPE_DATA, 2, 5 * DATAGRAM + 32, 64);
        frame(HeaderFlyweight.HDR_TYPE_DATA, 2, 5 * DATAGRAM + 96, 0);
        List<Integer> runs = new ArrayList<>();
        for (int at = 0; at < frames.position(); at += runs.get(runs.size() - 1)) {
            runs.add(Datagrams.runEnd(frames, at, frames.position()) - at);
        }
        assertEquals(List.of(2 * DATAGRAM, DATAGRAM, DATAGRAM + 32, 64, 32), runs);
    }

    @Test
    void runEndStaysInBoundsForCorruptInput() {
        Random random = new Random(1);
        for (int round = 0; round < 20_000; round++) {
            frames.clear();
            data(64, 100, 33, 64);
            int to = 1 + random.nextInt(frames.position());
            for (int spoilt = 0; spoilt < 3; spoilt++) {
                frames.put(random.nextInt(frames.position() / 32) * 32 + random.nextInt(8), (byte) random.nextInt());
            }
            for (int at = 0; at < to; ) {
                int end = Datagrams.runEnd(frames.slice(0, to), at, to);
                assertTrue(end > at && end <= to, "round " + round);
                at = end;
            }
        }
    }

    @Test
    void aeronAndJavaHaveTheFieldsThatBatchesNeed() throws Exception {
        assertEquals(
                int.class,
                NetworkPublication.class.getDeclaredField("mtuLength").getType());
        try (DatagramChannel channel = DatagramChannel.open()) {
            assertTrue(new UdpOffload((fd, level, name, value) -> fd > 2, channel).enableCoalescing());
        }
    }
}
