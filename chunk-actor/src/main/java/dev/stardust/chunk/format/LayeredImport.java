package dev.stardust.chunk.format;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * A container image that was stored as a layered disk.
 *
 * @param reusedLayers the number of layers that were stored already, and were not converted
 */
public record LayeredImport(ImportResult disk, ContainerConfig config, int layers, int reusedLayers) {
    /** Returns whether the path is an OCI image layout or a {@code docker save} archive. */
    public static boolean accepts(Path source) throws IOException {
        return Files.isDirectory(source)
                ? ArchiveImage.is(source)
                : Files.isRegularFile(source) && ArchiveImage.is(source) && ArchiveImage.isOfImage(source);
    }

    /** Returns whether a layered disk can have this many layers. */
    public static boolean fits(int layers) {
        return layers >= 1 && layers <= LayerTable.MAX_LAYERS;
    }

    /** Returns the diff ids that an image's configuration claims, in hex. A missing id is empty. */
    public static List<String> diffIds(JsonNode config, int layers) {
        return IntStream.range(0, layers)
                .mapToObj(i ->
                        config.path("rootfs").path("diff_ids").path(i).asText().replaceFirst("^sha256:", ""))
                .toList();
    }

    /**
     * Stores an image durably.
     *
     * @param name the image's name, for errors
     * @param directory a directory for temporary files, which the caller must clean up
     * @return empty if the number of layers does not {@link #fits fit}
     */
    public static Optional<LayeredImport> store(
            Path source, String name, KnownLayers known, ChunkTier chunks, Path directory, Progress progress)
            throws IOException {
        try (ArchiveFiles files = Files.isDirectory(source)
                ? ArchiveFiles.ofDirectory(source)
                : ArchiveImage.unpacked(source, directory)) {
            ContainerImage image = new ContainerImage(name, files);
            ContainerImage.Parts parts = image.parts();
            int count = parts.layers().size();
            if (!fits(count)) {
                return Optional.empty();
            }
            ContainerConfig config = image.config(parts);
            List<String> claimed = diffIds(parts.config(), count);
            LayerStack stack = new LayerStack(chunks);
            int reused = 0;
            long unpackedBytes = 0;
            for (int i = 0; i < count; i++) {
                String diffId = claimed.get(i);
                Optional<StoredLayer> stored = known.find(diffId, stack.diffIds());
                if (stored.isPresent()
                        && (known.wasSupplied(diffId)
                                || image.diffId(parts.layers().get(i)).equals(diffId))) {
                    stack.add(stored.get());
                    reused++;
                    continue;
                }
                try (Spool spool = new Spool(directory, ArchiveImage.MAX_BYTES - unpackedBytes)) {
                    LayerTree tree = new LayerTree(stack::merged);
                    stack.add(tree, image.apply(parts.layers().get(i), new TarLayer(tree, spool)));
                    unpackedBytes += spool.sizeBytes();
                }
                progress.bytes(unpackedBytes, 0);
            }
            ImportResult disk = stack.finish(directory);
            progress.bytes(disk.sizeBytes(), disk.sizeBytes());
            return Optional.of(new LayeredImport(disk, config, count, reused));
        }
    }
}
