package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import org.agrona.collections.Long2LongHashMap;

/**
 * The allocation bitmap of a delta file, in memory and on disk: records which blocks the file holds. Each map page is
 * stored twice. A commit writes the first copies, syncs, and then writes the second copies, which the next commit's
 * data sync makes durable before the first are overwritten. One copy is therefore always intact, and damage to one copy
 * loses nothing.
 */
final class BlockMap {
    private NativeFile file;
    private DeltaFormat.Header layout;
    private DirtyBlocks present;
    private DirtyBlocks changedPages;
    /** The sequence number of each page that is in use. */
    private final Long2LongHashMap sequences = new Long2LongHashMap(0);

    private final NativeBuffer page = new NativeBuffer(DeltaFormat.PAGE_BYTES);

    private BlockMap(NativeFile file, DeltaFormat.Header layout, long sizeBytes) {
        this.layout = layout;
        this.file = file;
        present = new DirtyBlocks(DeltaFormat.blocks(sizeBytes));
        changedPages = new DirtyBlocks(DeltaFormat.mapPages(sizeBytes));
    }

    /** Writes the first page of an empty map into a new file. The other pages are holes until they are used. */
    static void create(NativeFile file, DeltaFormat.Header layout) throws IOException {
        new BlockMap(file, layout, layout.sizeBytes()).allocate(0);
    }

    /**
     * Writes both copies of an unused page, so that a commit needs no new space on a disk that may be full. Only the
     * first sector of an empty page is not zero, so a crash cannot tear it.
     */
    private void allocate(int p) throws IOException {
        if (sequences.get(p) == 0) {
            DeltaFormat.putMapPage(page.buffer(), p, 1, null);
            try (page) { // The map of a new file is not used again.
                file.write(layout.mapPosition(p, 0), page.address(), DeltaFormat.PAGE_BYTES);
                file.write(layout.mapPosition(p, 1), page.address(), DeltaFormat.PAGE_BYTES);
            }
            sequences.put(p, 1);
        }
    }

    /**
     * Reads the map of a file.
     *
     * @param repairs whether to repair a damaged or outdated copy from the other one
     */
    static BlockMap open(NativeFile file, DeltaFormat.Header layout, long sizeBytes, boolean repairs)
            throws IOException {
        BlockMap map = new BlockMap(file, layout, sizeBytes);
        try (NativeBuffer second = new NativeBuffer(DeltaFormat.PAGE_BYTES)) {
            boolean repaired = false;
            for (int p = 0; p < map.changedPages.size(); p = map.nextUsedPage(p)) {
                long a = map.read(p, 0, map.page);
                long b = map.read(p, 1, second);
                if (a == 0 && b == 0 && !(p > 0 && isHole(map.page) && isHole(second))) {
                    throw new CorruptChunkException(
                            file.path() + " is damaged: both copies of map page " + p + " are invalid");
                }
                NativeBuffer newer = a >= b ? map.page : second;
                if (a > 0 || b > 0) {
                    DeltaFormat.readMapPage(newer.buffer(), p, map.present);
                    map.sequences.put(p, Math.max(a, b));
                }
                if (repairs && a != b) {
                    file.write(layout.mapPosition(p, a >= b ? 1 : 0), newer.address(), DeltaFormat.PAGE_BYTES);
                    repaired = true;
                }
            }
            if (repaired) {
                file.sync();
            }
            return map;
        }
    }

    /** Skips the pages that are holes, so that the time to open a disk does not depend on its size. */
    private int nextUsedPage(int after) throws IOException {
        int next = after + 1;
        if (next == changedPages.size()) {
            return next;
        }
        long position = layout.mapPosition(next, 0);
        long skipped = Math.max(0, file.nextData(position) - position) / (2 * DeltaFormat.PAGE_BYTES);
        long limit = next < layout.frontPages() ? layout.frontPages() : Long.MAX_VALUE;
        return (int) Math.min(next + skipped, Math.min(limit, changedPages.size()));
    }

    /** Writes the pages that follow the data to their place in a larger layout. The map must be committed. */
    void writeTail(DeltaFormat.Header larger) throws IOException {
        for (int p = layout.frontPages(); p < changedPages.size(); p++) {
            if (sequences.get(p) != 0) {
                DeltaFormat.putMapPage(page.buffer(), p, sequences.get(p), present.page(p));
                file.write(larger.mapPosition(p, 0), page.address(), DeltaFormat.PAGE_BYTES);
                file.write(larger.mapPosition(p, 1), page.address(), DeltaFormat.PAGE_BYTES);
            }
        }
    }

    /** Continues with the layout of {@link #writeTail}. */
    void useLayout(DeltaFormat.Header larger) {
        layout = larger;
    }

    /** Makes room for more blocks, which the layout must have. */
    synchronized void grow(long sizeBytes) {
        present = present.resized(DeltaFormat.blocks(sizeBytes));
        changedPages = changedPages.resized(DeltaFormat.mapPages(sizeBytes));
    }

    private static boolean isHole(NativeBuffer page) {
        return NativeBuffer.isZero(page.address(), DeltaFormat.PAGE_BYTES);
    }

    private long read(int p, int copy, NativeBuffer into) throws IOException {
        file.read(layout.mapPosition(p, copy), into.address(), DeltaFormat.PAGE_BYTES);
        return DeltaFormat.mapSequence(into.buffer(), p);
    }

    /** Continues in a file with identical map pages. */
    void moveTo(NativeFile copy) {
        file = copy;
    }

    DirtyBlocks present() {
        return present;
    }

    /**
     * Returns how many blocks from {@code from} up to {@code limit} are present, or the negated number of absent ones. Only
     * this method may be called concurrently with the others.
     */
    synchronized long run(long from, long limit) {
        long count = present.runEnd(from, limit) - from;
        return present.contains(from) ? count : -count;
    }

    /** Notes that blocks {@code from}..{@code to}-1 are written. */
    synchronized void add(long from, long to) throws IOException {
        for (long p = from / DeltaFormat.PAGE_BLOCKS; p * DeltaFormat.PAGE_BLOCKS < to; p++) {
            allocate((int) p);
        }
        noteChanges(from, to, true);
        present.addRange(from, to);
    }

    /** Notes that blocks {@code from}..{@code to}-1 are no longer here. */
    synchronized void remove(long from, long to) {
        noteChanges(from, to, false);
        present.removeRange(from, to);
    }

    private void noteChanges(long from, long to, boolean wanted) {
        for (long b = from; b < to; ) {
            long p = b / DeltaFormat.PAGE_BLOCKS;
            long end = Math.min(to, (p + 1) * DeltaFormat.PAGE_BLOCKS);
            if (present.contains(b) != wanted || present.runEnd(b, end) < end) {
                changedPages.add(p);
            }
            b = end;
        }
    }

    /** Makes the map durable. The data of the blocks that it lists must already be durable. */
    void commit() throws IOException {
        if (changedPages.isEmpty()) {
            return;
        }
        writeChanged(1, 0);
        file.sync();
        writeChanged(0, 1);
        changedPages.clear();
    }

    private void writeChanged(int step, int copy) throws IOException {
        for (long p = changedPages.next(0); p < changedPages.size(); p = changedPages.next(p + 1)) {
            int i = (int) p;
            sequences.put(i, sequences.get(i) + step);
            DeltaFormat.putMapPage(page.buffer(), i, sequences.get(i), present.page(i));
            file.write(layout.mapPosition(i, copy), page.address(), DeltaFormat.PAGE_BYTES);
        }
    }
}
