package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * Names the files of a VM's writable disk, which consists of copy-on-write layers numbered from 0. Layer N's writes are
 * in {@code disk-0.delta.N} ({@code disk-0.delta} for layer 0). If the content below layer N has been sealed into
 * chunks, {@code disk-0.extents.N} lists them.
 *
 * @param extents the extent map of layer 0
 * @param delta the delta file of layer 0
 * @param ground the highest layer that sits directly on chunks; the data of lower layers is no longer needed
 * @param top the layer that receives writes
 */
public record DiskLayers(Path extents, Path delta, int ground, int top) {
    /** Finds the existing layers. A disk that was never written has one. */
    public static DiskLayers of(Path extents, Path delta) throws IOException {
        int top = highest(delta, Integer.MAX_VALUE);
        // Ignore extent maps above the top layer, which an earlier disk left behind.
        return new DiskLayers(extents, delta, highest(extents, top), top);
    }

    private static int highest(Path first, int limit) throws IOException {
        int highest = 0;
        String begin = first.getFileName() + ".";
        for (Path other : DiskDirectory.list(first.getParent(), begin + "*")) {
            String number = other.getFileName().toString().substring(begin.length());
            if (number.matches("[1-9][0-9]{0,8}") && Integer.parseInt(number) <= limit) {
                highest = Math.max(highest, Integer.parseInt(number));
            }
        }
        return highest;
    }

    /** Returns the extent map of the chunks below a layer. */
    public Path extents(int layer) {
        return numbered(extents, layer);
    }

    /** Returns the delta file of a layer. */
    public Path delta(int layer) {
        return numbered(delta, layer);
    }

    private static Path numbered(Path first, int layer) {
        return layer == 0 ? first : first.resolveSibling(first.getFileName() + "." + layer);
    }

    /** Returns the base id in the header of a layer's delta. {@code manifest} is the disk's original image. */
    static ChunkId below(int layer, ChunkId manifest) {
        return layer == 0 ? manifest : new ChunkId(0, 0, 0, layer);
    }

    /** Whether a base id is that of a layer above layer 0. */
    static boolean isUpperLayer(ChunkId base) {
        return !base.isZero() && base.equals(new ChunkId(0, 0, 0, base.w3()));
    }

    /** Returns the layers below {@code layer}. */
    public DiskLayers below(int layer) {
        return new DiskLayers(extents, delta, Math.min(ground, layer - 1), layer - 1);
    }

    /** Deletes all writes to the disks in a directory, which resets them to their original images. */
    public static void clear(Path directory) throws IOException {
        // Delete the first deltas first: a multi-layer disk without one cannot be opened, so a crash exposes no wrong
        // data.
        for (String files : List.of("*" + DeltaEncryption.SUFFIX, "*.delta", "*.delta.*", "*.extents.*")) {
            try (DirectoryStream<Path> written = Files.newDirectoryStream(directory, files)) {
                for (Path file : written) {
                    Files.deleteIfExists(file);
                }
            }
        }
    }
}
