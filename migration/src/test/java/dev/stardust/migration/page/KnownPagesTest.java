package dev.stardust.migration.page;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class KnownPagesTest {
    private static final int PAGES = 300;

    @TempDir
    Path directory;

    private final Random random = new Random(1);
    private final TestPages source = new TestPages(PAGES);
    private final TestPages target = new TestPages(PAGES);
    private final List<TestPages> held = List.of(randomPages(200), randomPages(70));

    private TestPages randomPages(int count) {
        TestPages pages = new TestPages(count);
        byte[] bytes = new byte[count * Pages.SIZE];
        random.nextBytes(bytes);
        pages.buffer.putBytes(0, bytes);
        return pages;
    }

    /** The source has 250 pages that the target has somewhere, and 50 other pages. */
    private Path index() throws IOException {
        List<Path> files = new ArrayList<>();
        for (TestPages pages : held) {
            files.add(Files.write(directory.resolve("held-" + files.size()), pages.all()));
        }
        source.buffer.putBytes(0, randomPages(PAGES).all());
        for (int page = 0; page < 250; page++) {
            source.put(
                    page,
                    page < 100 ? held.get(0).page(page + 7) : held.get(page % 2).page(random.nextInt(70)));
        }
        Path index = directory.resolve("index");
        assertEquals(270, KnownPages.write(files, Blake3::hashPages, index));
        return index;
    }

    private RoundCounts send(Path index, List<TestPages> files) throws IOException {
        DirtyBitmap all = new DirtyBitmap(PAGES);
        all.setAll();
        try (KnownPages known = KnownPages.open(index);
                PageApplier applier = new PageApplier(target.range, null, new long[0], (disk, block, address) -> {});
                PageEncoder encoder = new PageEncoder(
                        source.range,
                        null,
                        Blake3::hashPages,
                        PageCompression.LINES,
                        PageEncoder.MAX_FRAME_BYTES,
                        applier::apply)) {
            files.forEach(file -> applier.knows(file.range));
            encoder.targetKnows(known);
            encoder.pages(all);
            return encoder.endRound(1, true);
        }
    }

    @Test
    void skipsPagesThatTheTargetHasInAnyFile() throws IOException {
        RoundCounts counts = send(index(), held);
        assertEquals(50, counts.sentPages());
        assertEquals(250, counts.samePages());
        assertArrayEquals(source.all(), target.all());
    }

    @Test
    void rejectsReferencesToMissingFilesOrPastTheirEnd() throws IOException {
        Path index = index();
        assertThrows(PageFrameException.class, () -> send(index, held.subList(0, 1)));
        assertThrows(PageFrameException.class, () -> send(index, List.of(held.get(1), held.get(1))));
    }

    @Test
    void garbageIndexSkipsNoPagesAndWrongLengthIsRejected() throws IOException {
        Path index = index();
        for (int entries : new int[] {1, 2, 3, 1_000}) {
            byte[] bytes = new byte[24 * entries];
            assertEquals(0, send(Files.write(index, bytes), held).unchangedPages());
            random.nextBytes(bytes);
            assertTrue(send(Files.write(index, bytes), held).sentPages() > 150);
            assertArrayEquals(source.all(), target.all());
        }
        for (int length : new int[] {0, 23, 25}) {
            Files.write(index, new byte[length]);
            assertThrows(IOException.class, () -> KnownPages.open(index));
        }
    }

    /**
     * Sends a memory whose first {@code touchedPages} are touched to a target that has an older copy. Returns null if
     * the target cannot start from that copy.
     */
    private RoundCounts sendBack(TestPages older, int touchedPages) throws IOException {
        KeyedHasher hasher = KeyedHasher.random();
        Path index = directory.resolve("index");
        KnownPages.write(List.of(Files.write(directory.resolve("left"), older.all())), hasher, index);
        DirtyBitmap touched = new DirtyBitmap(PAGES);
        touched.setRange(0, touchedPages);
        try (KnownPages known = KnownPages.open(index);
                PageApplier applier = new PageApplier(target.range, null, new long[0], (disk, block, address) -> {});
                PageEncoder encoder = new PageEncoder(
                        source.range,
                        null,
                        KeyedHasher.random(),
                        PageCompression.LINES,
                        PageEncoder.MAX_FRAME_BYTES,
                        applier::apply)) {
            encoder.untouched(PAGES - touchedPages);
            if (!encoder.targetBeginsAs(known, hasher, touched)) {
                assertEquals(touchedPages, touched.cardinality());
                return null;
            }
            target.buffer.putBytes(0, older.all());
            applier.knows(older.range);
            encoder.pages(touched);
            return encoder.endRound(1, true);
        }
    }

    @Test
    void targetStartingFromOlderCopyGetsOnlyDifferences() throws IOException {
        TestPages older = randomPages(PAGES);
        source.buffer.putBytes(0, older.all(), 0, 290 * Pages.SIZE);
        source.buffer.putBytes(0, randomPages(20).all());
        source.put(30, new byte[Pages.SIZE]);
        source.put(40, older.page(3));
        RoundCounts counts = sendBack(older, 290);
        assertEquals(
                List.of(300L, 20L, 11L, 1L, 268L),
                List.of(
                        counts.scannedPages(),
                        counts.sentPages(),
                        counts.zeroPages(),
                        counts.samePages(),
                        counts.unchangedPages()));
        assertArrayEquals(source.all(), target.all());
    }

    @Test
    void doesNotStartFromStaleOrOversizedCopy() throws IOException {
        assertNull(sendBack(randomPages(PAGES), 200));
        assertNull(sendBack(randomPages(PAGES + 1), PAGES));
    }

    @Test
    void theIndexOfALargeGuestCoversAllItsPages() throws IOException {
        int pages = 6 << 18;
        ByteBuffer entries = ByteBuffer.allocate(pages * 24).order(ByteOrder.LITTLE_ENDIAN);
        for (int page = 0; page < pages; page++) {
            entries.putLong(random.nextLong())
                    .putLong(random.nextLong())
                    .putInt(1)
                    .putInt(page);
        }
        assertTrue(entries.capacity() <= KnownPages.maxBytes(pages));
        try (KnownPages known = KnownPages.open(Files.write(directory.resolve("large"), entries.array()))) {
            assertEquals(pages - 1, known.page(known.find(known.at(pages - 1))));
            assertFalse(known.mayBeTruncated(pages));
            assertTrue(known.mayBeTruncated(pages - 1));
        }
    }
}
