package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.NavigableMap;

/** Enlarges a {@link MachineDisk} while reads and writes continue. Thread safe. */
public final class DiskResizer {
    private final MachineDisk disk;
    private final Object maintenanceLock;
    private final LayerStack stack;
    private final DiskLayers files;
    private final MachineDisk.BaseLayer grounds;

    /** Null unless the disk is growing. Guarded by the disk's lock. */
    private DiskMirror mirror;

    DiskResizer(
            MachineDisk disk,
            Object maintenanceLock,
            LayerStack stack,
            DiskLayers files,
            MachineDisk.BaseLayer grounds) {
        this.disk = disk;
        this.maintenanceLock = maintenanceLock;
        this.stack = stack;
        this.files = files;
        this.grounds = grounds;
    }

    /** Notes a write. The caller holds the disk's lock. */
    void written(long offset, long length) {
        if (mirror != null) {
            mirror.changed(offset, length);
        }
    }

    /**
     * Rebases the disk onto the larger manifest of {@link DiskRebase#nextExtents}. The result is that of
     * {@link DiskRebase#onto}, also after a crash. The disk must not be frozen or tracked meanwhile. If the map is a link,
     * the caller must then call {@link DiskRebase#finish}.
     */
    public void grow() throws IOException {
        synchronized (maintenanceLock) {
            ExtentMap target = ExtentMap.open(DiskRebase.nextExtents(files));
            if (target.sizeBytes() < disk.sizeBytes()) {
                throw new IOException(
                        "cannot shrink a disk from " + disk.sizeBytes() + " to " + target.sizeBytes() + " bytes");
            }
            Path delta = DiskRebase.nextDelta(files);
            Files.deleteIfExists(delta);
            OverlaidVolume chunks = new OverlaidVolume(grounds.open(target));
            DeltaVolume copy = null;
            try {
                copy = DeltaVolume.open(delta, chunks, target.manifest()).leavingHeadroom();
                startMirror(copy, target).preCopy();
                // These keep the switch short, which closes the old layers.
                disk.freeSpace();
                disk.flush();
                switchTo(copy, chunks);
            } finally {
                synchronized (disk) {
                    mirror = null;
                }
                if (stack.top() != copy) {
                    Files.deleteIfExists(delta);
                    (copy == null ? chunks : copy).close();
                }
            }
        }
    }

    private DiskMirror startMirror(DeltaVolume copy, ExtentMap target) throws IOException {
        synchronized (disk) {
            mirror = new DiskMirror(
                    disk, copy, ExtentMap.open(files.extents(stack.files().ground())), target);
            return mirror;
        }
    }

    private void switchTo(DeltaVolume copy, OverlaidVolume chunks) throws IOException {
        synchronized (disk) {
            mirror.copyPending();
            DiskRebase.commit(files);
            stack.replaceWith(copy, chunks);
            // A worker's sandbox does not let it rename a link, so the node completes that rebase.
            if (!Files.isSymbolicLink(DiskRebase.nextExtents(files))) {
                DiskRebase.finish(files.extents(), files.delta());
            }
        }
    }

    /**
     * Adds zeros at the end of the disk, without copying any data. {@link DiskExtension} must have staged the extent
     * maps for that size, and must finish afterwards. The disk must not be frozen meanwhile. Does nothing if it is
     * large enough.
     */
    public void extend(long largerBytes) throws IOException {
        synchronized (maintenanceLock) {
            if (largerBytes <= disk.sizeBytes()) {
                return;
            }
            disk.requireOpen();
            int sealed = DiskLayers.of(files.extents(), files.delta()).ground();
            if (sealed > disk.layerFiles().ground()) {
                disk.rebaseKeepingSpace(sealed); // The node was killed at the end of a snapshot.
            }
            ChunkId origin = SharedMaps.rootOf(DiskExtension.staged(files.extents(), largerBytes));
            Volume unused = grounds.open(ExtentMap.open(DiskExtension.staged(files.extents(sealed), largerBytes)));
            try {
                unused = extendOnto(unused, origin);
            } finally {
                unused.close();
            }
        }
    }

    /** Returns the former image. */
    private Volume extendOnto(Volume image, ChunkId origin) throws IOException {
        synchronized (disk) {
            disk.deduplication().cancel();
            NavigableMap<Integer, DeltaVolume> all = stack.all();
            // Layer 0 goes last: its header commits the growth.
            for (Map.Entry<Integer, DeltaVolume> layer : all.descendingMap().entrySet()) {
                layer.getValue().growFile(image.sizeBytes(), DiskLayers.below(layer.getKey(), origin));
            }
            Volume former = stack.ground().grow(image);
            all.values().forEach(DeltaVolume::growToBase);
            return former;
        }
    }
}
