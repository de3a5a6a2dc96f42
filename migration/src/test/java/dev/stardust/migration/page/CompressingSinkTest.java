package dev.stardust.migration.page;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import org.agrona.DirectBuffer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(60)
final class CompressingSinkTest {
    private static final int FRAME_BYTES = 120 << 10;
    private static final int FRAME_PAGES = 29;
    private static final int PAGES = 70 * FRAME_PAGES;
    private static final long PLAIN_BYTES = (long) PAGES * Pages.SIZE;

    private final TestPages source = new TestPages(PAGES);
    private final TestPages target = new TestPages(PAGES);
    private final PageApplier applier = new PageApplier(target.range, null, new long[0], (disk, block, address) -> {});
    private final Random random = new Random(1);

    /** Each thread has its own clock, which only the link advances. */
    private final ThreadLocal<long[]> clock = ThreadLocal.withInitial(() -> new long[1]);

    private final List<Boolean> compressed = new CopyOnWriteArrayList<>();
    private long wireBytes;

    @AfterEach
    void close() {
        applier.close();
    }

    private void carry(DirectBuffer frame, int offset, int length) {
        wireBytes += length;
        if (PageFrameFlyweight.typeOf(frame, offset) == PageFrameFlyweight.TYPE_PAGES) {
            compressed.add(length < FRAME_BYTES / 2);
        }
        applier.apply(frame, offset, length);
    }

    private CompressingSink sink(FrameSink link) {
        return new CompressingSink(link, FRAME_BYTES, 3, () -> clock.get()[0]);
    }

    private PageEncoder encoder(FrameSink sink) {
        return new PageEncoder(source.range, null, KeyedHasher.random(), PageCompression.LINES, FRAME_BYTES, sink);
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

    private void fill(int symbols) {
        for (int at = 0; at < source.buffer.capacity(); at++) {
            source.buffer.putByte(at, (byte) (1 + random.nextInt(symbols)));
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 3})
    void aSlowLinkGetsAllFramesCompressedAndInOrder(int helpers) {
        applier.decompressOn(helpers);
        try (CompressingSink sink = sink((frame, offset, length) -> {
                    clock.get()[0] += 200L * length;
                    carry(frame, offset, length);
                });
                PageEncoder encoder = encoder(sink)) {
            encoder.scanOn(helpers);
            fill(4);
            assertTrue(round(encoder, 1) < PLAIN_BYTES / 2, "sent " + wireBytes);
            assertTrue(sink.isCompressing());
            assertEquals(0, compressed.lastIndexOf(false), "only the first frame has measured the link");
            fill(255);
            assertTrue(round(encoder, 2) < PLAIN_BYTES * 1.01, "random data does not grow");
            assertTrue(round(encoder, 3) < Pages.SIZE, "unchanged pages are not sent");
        }
    }

    @Test
    void aLinkWaitsForCompressorsThatAreFasterTogether() {
        LinkSpeed speed = new LinkSpeed();
        speed.sent(8 << 20, 3L * (8 << 20));
        IntStream.range(0, 200).forEach(frame -> speed.compressed(FRAME_BYTES, 10L * FRAME_BYTES));
        assertEquals(
                List.of(false, false, true), List.of(speed.isSlow(), speed.isSlowerThan(3), speed.isSlowerThan(4)));
    }

    @Test
    void aLinkThatKeepsUpGetsNoCompressedFrame() {
        fill(4);
        try (CompressingSink sink = sink(this::carry);
                PageEncoder encoder = encoder((frame, offset, length) -> {
                    sink.accept(frame, offset, length);
                    sink.flush();
                })) {
            assertTrue(round(encoder, 1) > PLAIN_BYTES);
            assertFalse(sink.isCompressing());
        }
    }

    @Test
    void onlyFramesFarBehindABusyLinkAreCompressed() {
        fill(4);
        CompletableFuture<Void> linkIsFree = new CompletableFuture<>();
        CountDownLatch compressions = new CountDownLatch(2 * 4); // The clock is read before and after each.
        LongSupplier counting = () -> {
            if (Thread.currentThread().getName().equals("compress")) {
                compressions.countDown();
            }
            return 0;
        };
        FrameSink link = (frame, offset, length) -> {
            linkIsFree.join();
            carry(frame, offset, length);
        };
        try (CompressingSink sink = new CompressingSink(link, FRAME_BYTES, 3, counting);
                PageEncoder encoder = encoder(sink)) {
            IntStream.range(0, 12 * FRAME_PAGES).forEach(encoder::page);
            encoder.endPages();
            assertDoesNotThrow(() -> compressions.await());
            linkIsFree.complete(null);
            sink.flush();
        }
        assertEquals(
                List.of(8, 7, 12), List.of(compressed.indexOf(true), compressed.lastIndexOf(false), compressed.size()));
    }

    @Test
    void aFailureOfTheLinkReachesTheEncoder() {
        fill(4);
        RuntimeException broken = new IllegalStateException("the target went away");
        try (CompressingSink sink = sink((frame, offset, length) -> {
                    throw broken;
                });
                PageEncoder encoder = encoder(sink)) {
            assertSame(broken, assertThrows(RuntimeException.class, () -> round(encoder, 1)));
        }
    }
}
