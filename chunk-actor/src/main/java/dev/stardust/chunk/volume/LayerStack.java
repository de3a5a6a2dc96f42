package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The open files of a {@link MachineDisk}: the chunks at the bottom, and the deltas above them. It adds, merges and
 * deletes layers. Callers hold the disk's lock unless a method states otherwise.
 */
final class LayerStack {
    private static final int MERGED_BLOCKS = 4096;

    private final DiskLayers files;
    private final MachineDisk.BaseLayer grounds;
    private final MachineDisk.Use use;

    /** The layers above the chunks, by number. */
    private final TreeMap<Integer, DeltaVolume> layers = new TreeMap<>();

    /** Layer 0. After a rebase it holds no data, and only records which blocks were written before the rebase. */
    private DeltaVolume first;

    private volatile OverlaidVolume ground;
    private volatile DeltaVolume top;

    /** The next top layer, created in advance. */
    private DeltaVolume next;

    LayerStack(DiskLayers files, MachineDisk.BaseLayer grounds, MachineDisk.Use use) {
        this.files = files;
        this.grounds = grounds;
        this.use = use;
    }

    /** Opens all layers. After a failure, {@link #close} closes those that are open. */
    void open() throws IOException {
        ExtentMap map = ExtentMap.open(files.extents(files.ground()));
        ground = new OverlaidVolume(grounds.open(map));
        Optional<OverlayFiles> overlay = OverlayFiles.active(files);
        if (overlay.isPresent()) {
            requireDelta(files.ground());
            ExtentMap sparse = ExtentMap.open(overlay.get().extents());
            ground.overlay(sparse, openOverlay(sparse));
        }
        Volume below = ground;
        for (int n = files.ground(); n <= files.top(); n++) {
            if (n < files.top()) {
                requireDelta(n);
            }
            top = openDelta(n, below, DiskLayers.below(n, map.manifest()));
            layers.put(n, top);
            below = top;
        }
        if (files.ground() == 0) {
            first = layers.get(0);
            return;
        }
        requireDelta(0);
        first = openDelta(0, ground, null);
        if (use == MachineDisk.Use.WRITE) {
            deleteBelow(files.ground()); // Completes a rebase that a crash interrupted.
        }
    }

    /** Needs no lock. */
    Volume openOverlay(ExtentMap map) throws IOException {
        if (map.sizeBytes() > ground.sizeBytes()) {
            throw new CorruptChunkException("the overlay of " + files.delta() + " belongs to a larger disk");
        }
        return grounds.openOverlay(map);
    }

    private void requireDelta(int layer) throws CorruptChunkException {
        if (!Files.exists(files.delta(layer))) {
            throw new CorruptChunkException(
                    "cannot open the disk: its layer file " + files.delta(layer) + " is missing");
        }
    }

    private DeltaVolume openDelta(int layer, Volume below, ChunkId id) throws IOException {
        return switch (use) {
            case WRITE -> DeltaVolume.open(files.delta(layer), below, id).leavingHeadroom();
            case READ -> DeltaVolume.openReadOnly(files.delta(layer), below, id);
            case FROZEN -> DeltaVolume.openFrozen(files.delta(layer), below, id);
        };
    }

    /** Needs no lock. */
    DeltaVolume top() {
        return top;
    }

    /** Needs no lock. */
    OverlaidVolume ground() {
        return ground;
    }

    DeltaVolume first() {
        return first;
    }

    DiskLayers files() {
        return new DiskLayers(files.extents(), files.delta(), layers.firstKey(), layers.lastKey());
    }

    /** Returns a view of the layers above the chunks, lowest first. */
    Collection<DeltaVolume> deltas() {
        return layers.values();
    }

    /** Returns a copy of all open layers by number, with layer 0 and the prepared one. */
    NavigableMap<Integer, DeltaVolume> all() {
        TreeMap<Integer, DeltaVolume> all = new TreeMap<>(layers);
        all.put(0, first);
        if (next != null) {
            all.put(layers.lastKey() + 1, next);
        }
        return all;
    }

    /** Creates the layer that {@link #push} adds, unless it exists. */
    void prepareNext() throws IOException {
        if (next == null) {
            DiskRebase.finish(files.extents(), files.delta()); // It would delete the new layer later.
            int number = layers.lastKey() + 1;
            Files.deleteIfExists(files.extents(number)); // An earlier disk may have left this map behind.
            next = openDelta(number, top, DiskLayers.below(number, null));
        }
    }

    /** Makes the prepared layer the top layer, and returns its number. */
    int push() {
        next.takeOverTracking(top);
        layers.put(layers.lastKey() + 1, next);
        top = next;
        next = null;
        return layers.lastKey();
    }

    /** Moves some blocks of the top layer into the one below. Returns false when it has deleted the empty top layer. */
    boolean mergeSome(int layer) throws IOException {
        if (next != null || layers.size() < 2 || layers.lastKey() != layer) {
            throw new IllegalArgumentException("cannot merge layer " + layer + " of " + files.delta()
                    + ": it must be the top layer, above another layer, with no freeze pending");
        }
        DeltaVolume below = layers.lowerEntry(layer).getValue();
        List<DeltaVolume.BlockRange> batch = top.firstPresent(MERGED_BLOCKS);
        if (batch.isEmpty()) {
            DeltaVolume empty = top;
            below.takeOverTracking(empty);
            layers.remove(layer);
            top = below;
            empty.closeWithoutBase();
            Files.deleteIfExists(files.extents(layer));
            Files.delete(files.delta(layer));
            return false;
        }
        try (NativeBuffer block = new NativeBuffer(DeltaVolume.BLOCK_BYTES)) {
            for (DeltaVolume.BlockRange range : batch) {
                for (long b = range.from(); b < range.to(); b++) {
                    top.readBlock(b, block.address());
                    below.writeBlock(b, block.address());
                }
            }
            below.flush();
            top.discardBlocks(batch);
            return true;
        }
    }

    /**
     * Puts {@code chunks} in place of the layers below {@code layer}, and returns those that the caller must close.
     * Closes {@code chunks} if they do not fit.
     */
    List<DeltaVolume> rebase(int layer, OverlaidVolume chunks) throws IOException {
        if (!layers.containsKey(layer) || layer == layers.firstKey() || chunks.sizeBytes() != top.sizeBytes()) {
            chunks.close();
            throw new IllegalArgumentException("cannot rebase layer " + layer + " of " + files.delta() + " onto "
                    + files.extents(layer) + ": the layer is unknown or the lowest, or the sizes differ");
        }
        layers.get(layer).rebase(chunks);
        first.rebase(chunks);
        List<DeltaVolume> replaced = new ArrayList<>(layers.headMap(layer).values());
        replaced.remove(first);
        layers.headMap(layer).clear();
        ground = chunks;
        return replaced;
    }

    /**
     * Deletes the layers between layer 0 and {@code layer}, and records their written blocks in layer 0. Needs only the
     * disk's maintenance lock.
     */
    void deleteBelow(int layer) throws IOException {
        for (OverlayFiles overlay : OverlayFiles.all(files)) {
            if (overlay.layer() < layer) {
                if (Files.exists(overlay.marker()) && Files.exists(overlay.extents())) {
                    first.keepOnlyBlockMap(OverlaidVolume.blocks(ExtentMap.open(overlay.extents())));
                }
                overlay.delete();
            }
        }
        for (int n = 1; n < layer; n++) {
            if (Files.exists(files.delta(n))) {
                DeltaVolume old = openDelta(n, ground, null);
                try {
                    first.keepOnlyBlockMap(old.present());
                } finally {
                    old.closeWithoutBase();
                }
                Files.delete(files.delta(n));
            }
            Files.deleteIfExists(files.extents(n));
        }
        first.keepOnlyBlockMap(new DirtyBlocks(0));
    }

    /** Closes all layers, and continues with a single delta that has the same content. */
    void replaceWith(DeltaVolume copy, OverlaidVolume chunks) {
        top = copy;
        close(); // The copy has all their data, so a failure loses nothing.
        layers.clear();
        layers.put(0, copy);
        first = copy;
        next = null;
        ground = chunks;
    }

    /** Flushes and closes all files, and returns the failures. */
    List<IOException> close() {
        List<IOException> failures = new ArrayList<>();
        List<DeltaVolume> all = new ArrayList<>(layers.values());
        if (first != null && !all.contains(first)) {
            all.add(first);
        }
        if (next != null) {
            all.add(next);
        }
        for (DeltaVolume layer : all) {
            try {
                layer.closeWithoutBase();
            } catch (IOException e) {
                failures.add(e);
            }
        }
        try {
            if (ground != null) {
                ground.close();
            }
        } catch (IOException e) {
            failures.add(e);
        }
        return failures;
    }
}
