package dev.stardust.chunk.registry.published;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ExtentLists;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSource;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The chunks of an image, in the order in which a VM needs them. No chunk is in two lists.
 *
 * @param metadata the pieces of the manifests, and the prefetch list
 * @param bootFiles the kernel, the initrd and the modules
 * @param bootSet the parts of the disk that a boot reads
 * @param rest the other parts of the disk
 * @param sizeBytes the size of the disk
 */
public record ImageChunks(
        List<ChunkId> metadata, List<ChunkId> bootFiles, List<ChunkId> bootSet, List<ChunkId> rest, long sizeBytes) {
    /** Hosts write boot files to their own disks. */
    private static final long MAX_BOOT_FILE_BYTES = 1 << 30;

    /** Lists the chunks of untrusted manifests. {@code prefetchList} is null if no boot has been recorded. */
    public static ImageChunks list(ChunkId disk, List<ChunkId> files, ChunkId prefetchList, ChunkSource source)
            throws IOException {
        Map<ChunkId, byte[]> metadata = new LinkedHashMap<>();
        ChunkSource recording = id -> {
            if (!metadata.containsKey(id)) {
                metadata.put(id, source.fetch(id));
            }
            return metadata.get(id);
        };
        List<Manifest> bootFiles = new ArrayList<>();
        for (ChunkId file : files) {
            Manifest manifest = readAllPieces(file, recording, PackIndex.MAX_CHUNKS / 8);
            if (manifest.sizeBytes() > MAX_BOOT_FILE_BYTES) {
                throw new DistributionException("a boot file of the image exceeds the limit of 1 GiB");
            }
            bootFiles.add(manifest);
        }
        Manifest content = readAllPieces(disk, recording, PackIndex.MAX_CHUNKS);
        int[] reads = prefetchList == null ? new int[0] : ExtentLists.decode(recording.fetch(prefetchList));
        Set<ChunkId> seen = new HashSet<>(metadata.keySet());
        return new ImageChunks(
                List.copyOf(metadata.keySet()),
                bootFiles.stream().flatMap(ImageChunks::ids).filter(seen::add).toList(),
                ExtentLists.chunks(content, IntStream.of(reads)).stream()
                        .filter(seen::add)
                        .toList(),
                ids(content).filter(seen::add).toList(),
                content.sizeBytes());
    }

    /** A plain read skips the pieces of a large manifest that this process knows. */
    private static Manifest readAllPieces(ChunkId root, ChunkSource source, int maxExtents) throws IOException {
        ManifestStore.forEach(root, source, maxExtents, id -> {});
        return ManifestStore.read(root, source, maxExtents);
    }

    private static Stream<ChunkId> ids(Manifest manifest) {
        return IntStream.range(0, manifest.count()).mapToObj(manifest::id);
    }

    List<List<ChunkId>> sections() {
        return List.of(metadata, bootFiles, bootSet, rest);
    }

    public List<ChunkId> all() {
        return sections().stream().flatMap(List::stream).toList();
    }
}
