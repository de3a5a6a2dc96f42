package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;

/**
 * Adds zeros at the end of a disk without copying its data. The node stages extent maps of the larger size, the process
 * that has the disk open calls {@link DiskResizer#extend}, and {@link #finish} puts the maps in place. The header of
 * layer 0 decides whether the disk has grown, also after a crash. Methods block.
 *
 * @param chunks has the disk's manifests, and gets the larger ones
 */
public record DiskExtension(ChunkTier chunks, SharedMaps maps) {
    /** Follows the name of an extent map, and is followed by the size in bytes. */
    public static final String STAGED = ".grown-";

    /** The size is part of the name, so that a later request cannot replace a map that a worker is about to commit. */
    static Path staged(Path extents, long sizeBytes) {
        return extents.resolveSibling(extents.getFileName() + STAGED + sizeBytes);
    }

    /** Stages a size that is larger than the disk's. */
    public void stage(DiskLayers disk, long sizeBytes) throws IOException {
        if (sizeBytes > DeltaVolume.MAX_SIZE_BYTES) {
            throw new IOException("a writable disk can have at most " + DeltaVolume.MAX_SIZE_BYTES + " bytes");
        }
        stageUpperMap(disk, sizeBytes);
        stagePadded(disk.extents(), sizeBytes);
    }

    /**
     * Stages another original manifest, and returns its size. Returns empty unless it only adds zeros to the present one,
     * and while the disk has frozen layers: a snapshot may be reading them.
     */
    public OptionalLong stage(DiskLayers disk, ChunkId root) throws IOException {
        Manifest present = ExtentMap.open(disk.extents()).readManifest(chunks);
        Manifest target = ManifestStore.read(root, chunks);
        long sizeBytes = target.sizeBytes();
        if (disk.top() > disk.ground()
                || sizeBytes <= present.sizeBytes()
                || sizeBytes > DeltaVolume.MAX_SIZE_BYTES
                || target.count() != present.count()
                || target.bytesOtherThan(present) > 0) {
            return OptionalLong.empty();
        }
        stageUpperMap(disk, sizeBytes);
        maps.link(staged(disk.extents(), sizeBytes), target, root);
        return OptionalLong.of(sizeBytes);
    }

    private void stageUpperMap(DiskLayers disk, long sizeBytes) throws IOException {
        if (disk.ground() > 0) {
            stagePadded(disk.extents(disk.ground()), sizeBytes);
        }
    }

    private void stagePadded(Path extents, long sizeBytes) throws IOException {
        ChunkId root = SharedMaps.rootOf(extents);
        if (root.isZero()) {
            maps.writeZeros(staged(extents, sizeBytes), sizeBytes);
            return;
        }
        Manifest present = ManifestStore.read(root, chunks);
        Manifest larger = present.sized(sizeBytes);
        ChunkId largerRoot = ManifestStore.writeChanges(larger, present, chunks);
        chunks.sync();
        maps.link(staged(extents, sizeBytes), larger, largerRoot);
    }

    /** Gives a disk that no process has open a size that was staged. */
    public void apply(DiskLayers disk, long sizeBytes) throws IOException {
        try (MachineDisk open = MachineDisk.open(disk, MachineDisk.BaseLayer.of(chunks), MachineDisk.Use.WRITE)) {
            open.resizer().extend(sizeBytes);
        } finally {
            settle(disk, sizeBytes);
        }
    }

    /** Completes the growth to a size, or deletes its maps if it has failed. No process may still be working on it. */
    public static void settle(DiskLayers disk, long sizeBytes) throws IOException {
        finish(disk.extents(), disk.delta());
        Files.deleteIfExists(staged(disk.extents(), sizeBytes));
        Files.deleteIfExists(staged(disk.extents(disk.ground()), sizeBytes));
    }

    /** Completes a growth that was committed, if there is one. The paths are those of the disk's first layer. */
    static void finish(Path extents, Path delta) throws IOException {
        if (!allStaged(extents).isEmpty() && Files.exists(delta)) {
            publish(extents, delta);
        }
    }

    private static synchronized void publish(Path extents, Path delta) throws IOException {
        DeltaFormat.Header header = DeltaFormat.header(delta);
        Path first = staged(extents, header.sizeBytes());
        if (!header.hasGrown()
                || !Files.exists(first, LinkOption.NOFOLLOW_LINKS)
                || !SharedMaps.rootOf(first).equals(header.baseManifest())) {
            return;
        }
        try (NativeFile file = NativeFile.openRead(delta)) {
            file.sync(); // The writer may have been killed before its own sync.
        }
        DiskLayers disk = DiskLayers.of(extents, delta);
        Path upper = staged(disk.extents(disk.ground()), header.sizeBytes());
        if (disk.ground() > 0 && Files.exists(upper, LinkOption.NOFOLLOW_LINKS)) {
            AtomicWrite.to(disk.extents(disk.ground())).durable().publish(upper);
        }
        AtomicWrite.to(extents).durable().publish(first);
        for (Path other : allStaged(extents)) {
            String size = other.toString().substring(other.toString().lastIndexOf(STAGED) + STAGED.length());
            if (size.matches("[0-9]{1,18}") && Long.parseLong(size) <= header.sizeBytes()) {
                Files.deleteIfExists(other);
            }
        }
    }

    private static List<Path> allStaged(Path extents) throws IOException {
        List<Path> files = new ArrayList<>();
        try (DirectoryStream<Path> found = Files.newDirectoryStream(
                extents.toAbsolutePath().getParent(), extents.getFileName() + "*" + STAGED + "*")) {
            found.forEach(files::add);
        } catch (NoSuchFileException e) {
            return List.of();
        }
        return files;
    }
}
