package dev.stardust.migration.page;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import org.agrona.DirectBuffer;
import org.junit.jupiter.api.Test;

final class CompressingSinkTest {
    private static final int PAGES = 2_048;
    private static final int FRAME_BYTES = 120 << 10;

    private final TestPages source = new TestPages(PAGES);
    private final TestPages target = new TestPages(PAGES);
    private final PageApplier applier = new PageApplier(target.range, null, new long[0], (disk, block, address) -> {});
    private final AtomicLong linkNs = new AtomicLong();
    private long wireBytes;

    /** Time passes only on this thread's link, so the compressors count as infinitely fast. */
    private long nowNs(Thread sender) {
        return Thread.currentThread() == sender ? linkNs.get() : 0;
    }

    /** A link of 10 MB/s. */
    private void carry(DirectBuffer frame, int offset, int length) {
        wireBytes += length;
        linkNs.addAndGet(100L * length);
        applier.apply(frame, offset, length);
    }

    private long round(PageEncoder encoder, int number) {
        DirtyBitmap all = new DirtyBitmap(PAGES);
        all.setAll();
        wireBytes = 0;
        encoder.pages(all);
        encoder.endRound(number, false);
        assertArrayEquals(source.all(), target.all(), "the end of a round follows all its pages");
        return wireBytes;
    }

    private void fill(Random random, int symbols) {
        for (int at = 0; at < source.buffer.capacity(); at++) {
            source.buffer.putByte(at, (byte) (1 + random.nextInt(symbols)));
        }
    }

    @Test
    void compressesWhatShrinksOnASlowLinkAndKeepsTheOrder() {
        Thread sender = Thread.currentThread();
        Random random = new Random(1);
        long plainBytes = (long) PAGES * Pages.SIZE;
        try (applier;
                CompressingSink sink = new CompressingSink(this::carry, FRAME_BYTES, 3, () -> nowNs(sender));
                PageEncoder encoder = new PageEncoder(
                        source.range, null, Blake3::hashPages, PageCompression.LINES, FRAME_BYTES, sink)) {
            fill(random, 4);
            assertTrue(round(encoder, 1) < plainBytes / 2, "sent " + wireBytes);
            assertTrue(sink.isCompressing());
            fill(random, 255);
            assertTrue(round(encoder, 2) < plainBytes + plainBytes / 100, "random data does not grow");
        }
    }
}
