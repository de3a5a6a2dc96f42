package dev.stardust.migration.page;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.PageHasher;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;

final class PageStreamTest {
    private static final int DISK_BLOCKS = 50;

    @Property(tries = 300, seed = "1")
    void targetEqualsSourceAtTheEnd(
            @ForAll long seed,
            @ForAll @IntRange(min = 1, max = 300) int pages,
            @ForAll boolean withBase,
            @ForAll boolean withDifferences,
            @ForAll boolean withBlocksAsPages,
            @ForAll PageCompression compression,
            @ForAll @IntRange(min = PageEncoder.MIN_FRAME_BYTES, max = PageEncoder.MAX_FRAME_BYTES + 1_000)
                    int maxFrameBytes) {
        Random random = new Random(seed);
        TestPages base = withBase ? base(random, pages) : null;
        TestPages source = new TestPages(pages);
        TestPages target = new TestPages(pages);
        if (withBase) {
            source.buffer.putBytes(0, base.all());
            target.buffer.putBytes(0, base.all());
        }
        TestPages sourceDisk = new TestPages(DISK_BLOCKS);
        TestPages targetDisk = new TestPages(DISK_BLOCKS);
        DirtyBitmap dirty = new DirtyBitmap(pages);
        dirty.setAll();
        boolean[] paused = new boolean[1];
        // The guest writes while its pages are being encoded.
        PageHasher hasher = (address, count, hashes) -> {
            Blake3.hashPages(address, count, hashes);
            for (int i = random.nextInt(4); i > 0 && !paused[0]; i--) {
                write(random, source, base, dirty);
            }
        };
        PageRange baseRange = withBase ? base.range : null;
        try (PageApplier applier = new PageApplier(
                        target.range,
                        baseRange,
                        new long[] {0, DISK_BLOCKS},
                        (disk, block, address) -> Pages.copy(address, targetDisk.range.page((int) block)));
                PageEncoder encoder = new PageEncoder(
                        source.range, baseRange, hasher, compression, maxFrameBytes, (buffer, offset, length) -> {
                            assertTrue(length <= maxFrameBytes, "frame of " + length);
                            applier.apply(buffer, offset, length);
                        })) {
            if (withDifferences) {
                encoder.sendDifferences(() -> random.nextInt(4) > 0);
            }
            if (withBlocksAsPages) {
                encoder.sendBlocksAsPages();
            }
            for (int i = random.nextInt(2 * pages); i > 0; i--) {
                source.write(random, random.nextInt(pages), base);
            }
            int rounds = 1 + random.nextInt(4);
            for (int round = 1; round <= rounds; round++) {
                paused[0] = round == rounds;
                DirtyBitmap snapshot = new DirtyBitmap(pages);
                dirty.drainInto(snapshot);
                long scanned = snapshot.cardinality();
                encoder.pages(snapshot);
                int blocks = random.nextInt(DISK_BLOCKS);
                for (int i = 0; i < blocks; i++) {
                    int block = random.nextInt(DISK_BLOCKS);
                    sourceDisk.write(random, block, null);
                    if (random.nextBoolean()) {
                        Pages.copy(source.range.page(random.nextInt(pages)), sourceDisk.range.page(block));
                    }
                    encoder.block(1, block, sourceDisk.range.page(block));
                }
                // The state of 32 vCPUs has up to 1.1 MB.
                byte[] state = new byte[round == rounds ? random.nextInt(1_200_000) : 0];
                random.nextBytes(state);
                encoder.state(state);
                assertFalse(applier.isComplete());
                RoundCounts counts = encoder.endRound(round, round == rounds);
                assertEquals(scanned, counts.scannedPages());
                assertEquals(
                        scanned,
                        counts.sentPages()
                                + counts.zeroPages()
                                + counts.basePages()
                                + counts.samePages()
                                + counts.unchangedPages());
                assertEquals(blocks, counts.diskBlocks());
                assertEquals(round, applier.rounds());
                if (round == rounds) {
                    assertArrayEquals(state, applier.state());
                }
            }
            assertTrue(applier.isComplete());
        }
        assertArrayEquals(source.all(), target.all());
        assertArrayEquals(sourceDisk.all(), targetDisk.all());
    }

    @Example
    void skipsPagesThatTheTargetAlreadyHas() {
        TestPages base = base(new Random(1), 1_000);
        TestPages source = new TestPages(1_000);
        source.buffer.putBytes(0, base.all());
        RoundCounts clone = firstRound(source, base.range);
        assertEquals(1_000, clone.basePages() + clone.zeroPages());
        assertTrue(clone.wireBytes() < 4_096, "a clone sent " + clone.wireBytes());
        RoundCounts empty = firstRound(new TestPages(1_000), null);
        assertEquals(1_000, empty.zeroPages());
        assertTrue(empty.wireBytes() < 100, "an empty memory sent " + empty.wireBytes());
    }

    @Example
    void aBlockThatEqualsASentPageIsSentAsAReference() {
        int pages = 1024; // The table of hashes is lossy when the memory is full.
        TestPages source = new TestPages(pages);
        byte[] content = new byte[DISK_BLOCKS * Pages.SIZE];
        new Random(1).nextBytes(content);
        source.buffer.putBytes(0, content);
        TestPages disk = new TestPages(DISK_BLOCKS);
        DirtyBitmap all = new DirtyBitmap(pages);
        all.setAll();
        try (PageApplier applier = new PageApplier(
                        new TestPages(pages).range,
                        null,
                        new long[] {DISK_BLOCKS},
                        (number, block, address) -> Pages.copy(address, disk.range.page((int) block)));
                PageEncoder encoder = new PageEncoder(
                        source.range,
                        null,
                        Blake3::hashPages,
                        PageCompression.LINES,
                        PageEncoder.MAX_FRAME_BYTES,
                        applier::apply)) {
            encoder.sendBlocksAsPages();
            encoder.pages(all);
            encoder.endRound(1, false);
            source.buffer.putByte(0, (byte) ~content[0]); // The target's page has the old content.
            for (int block = 0; block < DISK_BLOCKS; block++) {
                encoder.block(0, block, source.range.page(block));
            }
            long bytes = encoder.endRound(2, true).wireBytes();
            assertTrue(bytes > Pages.SIZE && bytes < 3 * Pages.SIZE, "sent " + bytes);
        }
        assertArrayEquals(Arrays.copyOf(source.all(), content.length), disk.all());
    }

    @Example
    void pageEncodedTwiceInOneRoundKeepsLatestContent() {
        TestPages source = new TestPages(1);
        TestPages target = new TestPages(1);
        DirtyBitmap page = new DirtyBitmap(1);
        page.setAll();
        try (PageApplier applier = new PageApplier(target.range, null, new long[0], (disk, block, address) -> {});
                PageEncoder encoder = new PageEncoder(
                        source.range,
                        null,
                        Blake3::hashPages,
                        PageCompression.LINES,
                        PageEncoder.MAX_FRAME_BYTES,
                        applier::apply)) {
            source.buffer.putByte(7, (byte) 1);
            encoder.pages(page);
            source.buffer.putByte(7, (byte) 0);
            encoder.pages(page);
            assertEquals(2, encoder.endRound(1, true).scannedPages());
        }
        assertArrayEquals(source.all(), target.all());
    }

    @Example
    void aSlightlyChangedPageIsSentAsADifference() {
        Random random = new Random(1);
        TestPages base = new TestPages(64);
        byte[] content = new byte[64 * Pages.SIZE];
        random.nextBytes(content);
        TestPages source = new TestPages(64);
        TestPages target = new TestPages(64);
        Stream.of(base, source, target).forEach(pages -> pages.buffer.putBytes(0, content));
        DirtyBitmap dirty = new DirtyBitmap(64);
        dirty.setRange(0, 4);
        List<Boolean> small = new ArrayList<>();
        try (PageApplier applier =
                        new PageApplier(target.range, base.range, new long[0], (disk, block, address) -> {});
                PageEncoder encoder = new PageEncoder(
                        source.range,
                        base.range,
                        Blake3::hashPages,
                        PageCompression.LINES,
                        PageEncoder.MAX_FRAME_BYTES,
                        applier::apply)) {
            encoder.sendDifferences(() -> true);
            for (int round = 1; round <= 4; round++) {
                for (int page = 0; page < 4; page++) {
                    source.buffer.putLong(page * Pages.SIZE + 64 * round, random.nextLong());
                }
                encoder.pages(dirty);
                small.add(encoder.endRound(round, false).wireBytes() < 500);
                assertArrayEquals(source.all(), target.all());
            }
        }
        assertEquals(List.of(true, false, true, true), small, "against the base first, and later against the cache");
    }

    @Example
    void equalPagesAreSentOnce() {
        TestPages source = new TestPages(100);
        byte[] page = new byte[Pages.SIZE];
        new Random(1).nextBytes(page);
        for (int number = 0; number < 100; number++) {
            source.put(number, page);
        }
        RoundCounts counts = firstRound(source, null);
        assertEquals(1, counts.sentPages());
        assertEquals(99, counts.samePages());
        assertTrue(counts.wireBytes() < 3 * Pages.SIZE, "sent " + counts.wireBytes());
    }

    private static RoundCounts firstRound(TestPages source, PageRange base) {
        DirtyBitmap all = new DirtyBitmap(source.range.pages());
        all.setAll();
        try (PageEncoder encoder = new PageEncoder(
                source.range,
                base,
                Blake3::hashPages,
                PageCompression.LINES,
                PageEncoder.MAX_FRAME_BYTES,
                (buffer, offset, length) -> {})) {
            encoder.pages(all);
            return encoder.endRound(1, true);
        }
    }

    private static TestPages base(Random random, int pages) {
        TestPages base = new TestPages(pages);
        for (int number = 0; number < pages; number++) {
            base.write(random, number, null);
        }
        return base;
    }

    private static void write(Random random, TestPages source, TestPages base, DirtyBitmap dirty) {
        int number = random.nextInt(source.range.pages());
        source.write(random, number, base);
        dirty.set(number);
    }
}
