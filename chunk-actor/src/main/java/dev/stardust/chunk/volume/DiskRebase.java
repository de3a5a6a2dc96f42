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
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.OptionalLong;

/**
 * Rebases a disk that no VM is using onto another manifest, which may be larger, and keeps its content. A manifest that
 * only adds zeros causes a {@link DiskExtension}. Otherwise all blocks that differ from it are copied into one new
 * layer. After a crash the disk is the old one or, after {@link
 * #finish}, the new one.
 */
public final class DiskRebase {
    /** The suffix of the new files. */
    private static final String NEW = ".next";

    /** The suffix that the new delta gets once it is complete. This rename commits the change. */
    private static final String READY = ".ready";

    private DiskRebase() {}

    /**
     * Rebases a disk onto the manifest {@code root}. Bytes beyond the disk's old end are those of that manifest.
     *
     * @param chunks the chunks of both manifests
     * @param maps this host's extent maps
     * @throws IOException if the manifest is smaller than the disk, or a machine uses the disk
     */
    public static void onto(DiskLayers disk, ChunkId root, ChunkTier chunks, SharedMaps maps) throws IOException {
        DiskExtension extension = new DiskExtension(chunks, maps);
        OptionalLong sizeBytes = extension.stage(disk, root);
        if (sizeBytes.isPresent()) {
            extension.apply(disk, sizeBytes.getAsLong());
        } else {
            copyOnto(disk, root, chunks, maps);
        }
    }

    /** Like {@link #onto}, but always copies. */
    public static void copyOnto(DiskLayers disk, ChunkId root, ChunkTier chunks, SharedMaps maps) throws IOException {
        prepare(disk, root, chunks, maps);
        finish(disk.extents(), disk.delta());
    }

    /** Writes and commits the new files, and leaves the old ones in place. */
    static void prepare(DiskLayers disk, ChunkId root, ChunkTier chunks, SharedMaps maps) throws IOException {
        Manifest ground = ExtentMap.open(disk.extents(disk.ground())).readManifest(chunks);
        Manifest target = ManifestStore.read(root, chunks);
        if (target.sizeBytes() < ground.sizeBytes()) {
            throw new IOException(
                    "cannot shrink a disk from " + ground.sizeBytes() + " to " + target.sizeBytes() + " bytes");
        }
        Path delta = with(disk.delta(), NEW);
        Files.deleteIfExists(delta);
        try (MachineDisk old = MachineDisk.open(disk, MachineDisk.BaseLayer.of(chunks), MachineDisk.Use.READ)) {
            try (DeltaVolume copy = DeltaVolume.open(delta, ManifestVolume.of(target, chunks), root)
                    .leavingHeadroom()) {
                DirtyBlocks different = new DirtyBlocks(DeltaFormat.blocks(ground.sizeBytes()));
                different.addAll(old.unsealedBlocks());
                VolumeDiff.addDifferent(ground, target, different);
                VolumeDiff.addDifferent(target, ground, different);
                old.transfer().copy(different, copy);
                copy.flush();
            }
            maps.writeNext(nextExtents(disk), target, root);
            commit(disk);
        } finally {
            Files.deleteIfExists(delta);
        }
    }

    /** Returns the extent map that {@link DiskResizer#grow} rebases the disk onto. */
    public static Path nextExtents(DiskLayers disk) {
        return with(disk.extents(), NEW);
    }

    static Path nextDelta(DiskLayers disk) {
        return with(disk.delta(), NEW);
    }

    static void commit(DiskLayers disk) throws IOException {
        AtomicWrite.to(with(disk.delta(), READY)).publish(nextDelta(disk));
    }

    /** Completes a committed rebase. Any other rebase, also in another process, can no longer commit. */
    public static void settle(DiskLayers disk) throws IOException {
        Files.deleteIfExists(nextDelta(disk));
        finish(disk.extents(), disk.delta());
        Files.deleteIfExists(nextExtents(disk));
    }

    /** Completes a rebase or an extension that was committed, if there is one. The paths are those of the disk's first layer. */
    public static void finish(Path extents, Path delta) throws IOException {
        if (Files.exists(with(delta, READY))) {
            try {
                replace(extents, delta);
            } catch (NoSuchFileException e) {
                replace(extents, delta); // The node and the worker both complete the rebase of a disk in use.
            }
        }
        DiskExtension.finish(extents, delta);
    }

    private static synchronized void replace(Path extents, Path delta) throws IOException {
        if (!Files.exists(with(delta, READY))) {
            return;
        }
        NativeFile.syncDirectory(delta.getParent());
        DeltaEncryption.cancel(delta);
        String upperLayers = "{" + extents.getFileName() + "," + delta.getFileName() + "}.[0-9]*";
        try (DirectoryStream<Path> files = Files.newDirectoryStream(delta.getParent(), upperLayers)) {
            for (Path file : files) {
                DeltaEncryption.cancel(file);
                Files.deleteIfExists(file);
            }
        }
        if (Files.exists(with(extents, NEW))) {
            AtomicWrite.to(extents).publish(with(extents, NEW));
        }
        NativeFile.syncDirectory(delta.getParent());
        AtomicWrite.to(delta).durable().publish(with(delta, READY));
    }

    private static Path with(Path file, String suffix) {
        return file.resolveSibling(file.getFileName() + suffix);
    }
}
