package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ScratchFile;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.ChunkStore;
import java.io.IOException;
import java.nio.LongBuffer;
import java.nio.file.Path;
import java.util.Set;
import java.util.stream.IntStream;

/** Updates the chunk locations in one shared {@link ExtentFile}. Not thread safe. */
final class MapLocations {
    private final Path path;
    private final ExtentFile file;
    private final ChunkStore store;

    /** The extent numbers below 32 bits of their chunk ids, sorted. Built when a chunk first moves. */
    private LongBuffer byChunk;

    /** Whether all chunks were on this host at the last full refresh, and none has left since. */
    private boolean complete;

    private long modifiedMs;

    MapLocations(Path path, ExtentFile file, ChunkStore store) {
        modifiedMs = path.toFile().lastModified();
        this.path = path;
        this.file = file;
        this.store = store;
    }

    /** Whether the file was deleted, replaced or overwritten, so that it must be checked again. */
    boolean wasChangedByOthers() {
        return path.toFile().lastModified() != modifiedMs;
    }

    IntStream missing() {
        return IntStream.range(0, complete ? 0 : file.count()).filter(i -> !file.isHere(i));
    }

    void refresh() throws IOException {
        refresh(IntStream.range(0, file.count()).toArray());
        noteCompleteness();
    }

    void noteCompleteness() {
        complete = IntStream.range(0, file.count()).allMatch(file::isHere);
    }

    void refresh(int[] extents) throws IOException {
        if (extents.length == 0) {
            return;
        }
        try (LazyMap writer = LazyMap.open(path, file.root())
                .orElseThrow(() -> new IOException("the extent map " + path + " is damaged: restart its VMs"))) {
            for (int i : extents) {
                if (!file.isHere(i) || !store.mover().keepIfAt(file.id(i), file.segment(i), file.recordOffset(i))) {
                    locate(i, writer);
                }
            }
        } finally {
            modifiedMs = path.toFile().lastModified();
        }
    }

    private void locate(int i, LazyMap writer) throws IOException {
        ChunkLocation at = store.locateToKeep(file.id(i)).orElse(null);
        if (at == null) {
            complete = false;
            if (file.isHere(i)) {
                writer.clear(i);
            }
        } else if (!file.isHere(i) || file.segment(i) != at.segment() || file.recordOffset(i) != at.offset()) {
            writer.put(i, at);
        }
    }

    /** Updates the extents that have one of these chunks. */
    void redirect(Set<ChunkId> moved) throws IOException {
        refresh(
                file.count() <= moved.size()
                        ? IntStream.range(0, file.count())
                                .filter(i -> moved.contains(file.id(i)))
                                .toArray()
                        : extentsOf(moved));
    }

    /** Returns the extents that have one of the chunks, and rarely others. */
    private int[] extentsOf(Set<ChunkId> ids) throws IOException {
        if (byChunk == null) {
            byChunk = ScratchFile.map(IntStream.range(0, file.count())
                    .mapToLong(i -> prefix(file.id(i)) | i)
                    .sorted()
                    .toArray());
        }
        IntStream.Builder extents = IntStream.builder();
        for (ChunkId id : ids) {
            for (int i = firstAtLeast(prefix(id));
                    i < file.count() && byChunk.get(i) >> Integer.SIZE == prefix(id) >> Integer.SIZE;
                    i++) {
                extents.add((int) byChunk.get(i));
            }
        }
        return extents.build().toArray();
    }

    private int firstAtLeast(long value) {
        int low = 0;
        for (int high = file.count(); low < high; ) {
            int middle = (low + high) >>> 1;
            if (byChunk.get(middle) < value) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return low;
    }

    private static long prefix(ChunkId id) {
        return id.w1() << Integer.SIZE;
    }
}
