package dev.stardust.vm.worker.mirror;

import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.DiskRebase;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.zip.CRC32C;

/**
 * Names the files of one copy of a mirror.
 *
 * @param extents the extent map of its first layer
 * @param delta the delta file of its first layer
 */
public record CopyPaths(Path extents, Path delta) {
    /** Names the files of the volume or standby copy in a directory. */
    public static CopyPaths in(Path directory) {
        return new CopyPaths(directory.resolve("extents"), directory.resolve("delta"));
    }

    public Path directory() {
        return delta.getParent();
    }

    /** Returns the path of the {@link DirtyRegionFile}. */
    public Path dirtyRegions() {
        return delta.resolveSibling(delta.getFileName() + ".mirror");
    }

    /** Returns the marker of files that are only links to a standby copy, for a guest that is migrating here. */
    public Path incoming() {
        return delta.resolveSibling(delta.getFileName() + ".incoming");
    }

    public boolean isIncoming() {
        return Files.exists(incoming(), LinkOption.NOFOLLOW_LINKS);
    }

    /** Returns the marker that a source leaves after a failed sync. */
    public Path failure() {
        return delta.resolveSibling(delta.getFileName() + ".failed");
    }

    public boolean hasFailed() {
        return Files.exists(failure(), LinkOption.NOFOLLOW_LINKS);
    }

    /** Whether a writer of this disk must use a {@link MirrorSource}. */
    public boolean isMirrored() {
        return Files.exists(dirtyRegions(), LinkOption.NOFOLLOW_LINKS) || isIncoming();
    }

    /** Returns the socket on which the source listens, in its VM's directory. Socket paths must be short. */
    public Path socket(Path vm) {
        CRC32C name = new CRC32C();
        name.update((directory().getFileName() + "/" + delta.getFileName()).getBytes(StandardCharsets.UTF_8));
        return vm.resolve(HexFormat.of().toHexDigits((int) name.getValue()) + ".m");
    }

    /** Finds the existing layers. */
    public DiskLayers layers() throws IOException {
        DiskRebase.finish(extents, delta);
        return DiskLayers.of(extents, delta);
    }
}
