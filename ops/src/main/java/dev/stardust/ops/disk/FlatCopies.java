package dev.stardust.ops.disk;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.LayeredDisk;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ImageEntry;
import dev.stardust.vm.catalog.KernelEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.StoredFile;
import dev.stardust.vm.image.LayerSupport;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.worker.FileTree;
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
    static ImageEntry mountable(Path data, Catalog catalog, ChunkNode chunkNode, ImageEntry image, KernelEntry kernel) {
        try {
            if (!image.layered() || (kernel != null && LayerSupport.of(kernel, chunkNode.tier()))) {
                return image;
            }
            return (image.flat() == null ? image.withFlat(copy(data, catalog, chunkNode, image)) : image).asFlat();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot create a disk from a layered image: " + e.getMessage(), e);
        }
    }

    private static StoredFile copy(Path data, Catalog catalog, ChunkNode chunkNode, ImageEntry image)
            throws IOException {
        Optional<StoredFile> earlier =
                recorded(catalog.current().toCompletableFuture().join(), image);
        if (earlier.isPresent()) {
            return earlier.get();
        }
        Path work = Files.createTempDirectory(Files.createDirectories(DataLayout.temporary(data)), "flat-");
        try {
            ImportResult disk = LayeredDisk.fetch(ChunkId.ofHex(image.manifest()), chunkNode.tier())
                    .flatten(work);
            StoredFile created = new StoredFile(disk.root().hex(), disk.sizeBytes(), disk.sha256());
            return catalog.change(
                            "recording the flat copy of an image",
                            picture -> recording(
                                    picture, image, recorded(picture, image).orElse(created)))
                    .toCompletableFuture()
                    .join();
        } finally {
            FileTree.delete(work);
        }
    }

    private static Optional<StoredFile> recorded(Picture picture, ImageEntry image) {
        return picture.all(Kind.IMAGES).values().stream()
                .filter(other -> other.manifest().equals(image.manifest()) && other.flat() != null)
                .map(ImageEntry::flat)
                .findFirst();
    }

    private static Change<StoredFile> recording(Picture picture, ImageEntry image, StoredFile flat) {
        List<Compare> when = new ArrayList<>();
        List<Op> then = new ArrayList<>();
        picture.all(Kind.IMAGES).forEach((name, other) -> {
            if (other.manifest().equals(image.manifest())) {
                when.add(picture.unchanged(Kind.IMAGES, name));
                then.add(Kind.IMAGES.put(name, other.withFlat(flat)));
            }
        });
        return new Change<>(when, then, flat);
    }
}
