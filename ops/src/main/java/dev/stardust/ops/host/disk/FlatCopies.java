package dev.stardust.ops.host.disk;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.LayeredDisk;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.boot.LayerSupport;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.KernelEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.StoredFile;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Creates the ext4 copy of a layered image for guests that cannot mount layers. The image's entry keeps the copy, so
 * that every later deploy resolves to the same disk. Both share the chunks of their files.
 */
final class FlatCopies {
    private FlatCopies() {}

    /** Implements {@link LargerDisks#mountable}. Blocks. */
    static ImageEntry mountable(
            Path data, StateCache stateCache, ChunkNode chunkNode, ImageEntry image, KernelEntry kernel) {
        try {
            if (!image.layered() || (kernel != null && LayerSupport.of(kernel, chunkNode.tier()))) {
                return image;
            }
            return (image.flat() == null ? image.withFlat(copy(data, stateCache, chunkNode, image)) : image).asFlat();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot create a disk from a layered image: " + e.getMessage(), e);
        }
    }

    private static StoredFile copy(Path data, StateCache stateCache, ChunkNode chunkNode, ImageEntry image)
            throws IOException {
        Optional<StoredFile> earlier =
                recorded(stateCache.current().toCompletableFuture().join(), image);
        if (earlier.isPresent()) {
            return earlier.get();
        }
        Path work = Files.createTempDirectory(Files.createDirectories(DataLayout.temporary(data)), "flat-");
        try {
            ImportResult disk = LayeredDisk.fetch(ChunkId.ofHex(image.manifest()), chunkNode.tier())
                    .flatten(work);
            StoredFile created = new StoredFile(disk.root().hex(), disk.sizeBytes(), disk.sha256());
            return stateCache
                    .change(
                            "recording the flat copy of an image",
                            state -> recording(
                                    state, image, recorded(state, image).orElse(created)))
                    .toCompletableFuture()
                    .join();
        } finally {
            FileTree.delete(work);
        }
    }

    private static Optional<StoredFile> recorded(ClusterState state, ImageEntry image) {
        return state.all(Kind.IMAGES).values().stream()
                .filter(other -> other.manifest().equals(image.manifest()) && other.flat() != null)
                .map(ImageEntry::flat)
                .findFirst();
    }

    private static Change<StoredFile> recording(ClusterState state, ImageEntry image, StoredFile flat) {
        List<Compare> when = new ArrayList<>();
        List<Op> then = new ArrayList<>();
        state.all(Kind.IMAGES).forEach((name, other) -> {
            if (other.manifest().equals(image.manifest())) {
                when.add(state.unchanged(Kind.IMAGES, name));
                then.add(Kind.IMAGES.put(name, other.withFlat(flat)));
            }
        });
        return new Change<>(when, then, flat);
    }
}
