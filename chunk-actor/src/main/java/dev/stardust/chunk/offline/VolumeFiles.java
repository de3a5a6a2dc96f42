package dev.stardust.chunk.offline;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.LayeredVolume;
import dev.stardust.chunk.volume.TinyHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Manages the files of a local store's volumes. {@code volumes/NAME.tiny} and {@code volumes/NAME.NUMBER.delta} are the
 * writable top layer. {@code layers/ID.tiny} and {@code layers/ID.NUMBER.delta} are frozen lower layers. Changes are
 * durable on return. A crash leaves a volume in its old or new state, possibly with unreferenced files.
 */
final class VolumeFiles {
    private final Path volumes;
    private final Path layers;
    private final SecureRandom random = new SecureRandom();

    /** Creates the directories, and removes files that a crash left behind. */
    VolumeFiles(Path store) throws IOException {
        volumes = DurableDirectory.create(store.resolve("volumes"));
        layers = DurableDirectory.create(store.resolve("layers"));
        for (String name : names()) {
            if (Files.size(file(name)) == 0) {
                Files.delete(file(name)); // Its creation never completed, so it was never reported as created.
            } else {
                removeStaleDeltas(name);
            }
        }
        removeOrphanedDeltas(volumes);
    }

    /** The names of all volumes, sorted. */
    List<String> names() throws IOException {
        return mainFiles(volumes).stream().sorted().toList();
    }

    /** Returns the names of the main (.tiny) files in a directory, without the suffix. */
    private static List<String> mainFiles(Path directory) throws IOException {
        List<String> names = new ArrayList<>();
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "*" + LayeredVolume.SUFFIX)) {
            for (Path file : files) {
                String name = file.getFileName().toString();
                names.add(name.substring(0, name.length() - LayeredVolume.SUFFIX.length()));
            }
        }
        return names;
    }

    /** Returns the main file of an existing volume. */
    Path volume(String name) throws IOException {
        Path file = file(name);
        if (!Files.exists(file)) {
            throw new NoSuchFileException(name, null, "no such volume: see 'stardust volume ls'");
        }
        return file;
    }

    private Path file(String name) throws IOException {
        return volumes.resolve(StoreName.require(name, "a volume") + LayeredVolume.SUFFIX);
    }

    /** Returns the main file of a layer. */
    Path layer(ChunkId id) {
        return layers.resolve(id + LayeredVolume.SUFFIX);
    }

    /** Makes a volume to which nothing was written. */
    void create(String name, ChunkId base, boolean baseIsLayer, long sizeBytes) throws IOException {
        requireNew(name);
        LayeredVolume.createNew(file(name), new TinyHeader(base, baseIsLayer, sizeBytes, random.nextInt()));
    }

    /** @throws FileAlreadyExistsException when there is a volume of that name */
    void requireNew(String name) throws IOException {
        if (Files.exists(file(name))) {
            throw new FileAlreadyExistsException(
                    name,
                    null,
                    "a volume with this name already exists: choose another name, or remove the existing volume"
                            + " first");
        }
    }

    /** Replaces an existing volume's top layer with an empty one. */
    void replace(String name, ChunkId base, boolean baseIsLayer, long sizeBytes) throws IOException {
        int number = LayeredVolume.header(volume(name)).number() + 1;
        LayeredVolume.create(file(name), new TinyHeader(base, baseIsLayer, sizeBytes, number));
        removeStaleDeltas(name);
    }

    /**
     * Hard-links a volume's files as a new layer and returns its id. The caller then calls {@link #replace} with that
     * layer as the base.
     */
    ChunkId freeze(String name) throws IOException {
        Path file = volume(name);
        TinyHeader header = LayeredVolume.header(file);
        byte[] bytes = new byte[ChunkId.BYTES];
        random.nextBytes(bytes);
        Path layer = layer(ChunkId.of(bytes));
        Path delta = LayeredVolume.deltaFile(file, header);
        if (Files.exists(delta)) {
            Files.createLink(LayeredVolume.deltaFile(layer, header), delta);
        }
        Files.createLink(layer, file);
        NativeFile.syncDirectory(layers);
        return ChunkId.get(ByteBuffer.wrap(bytes), 0);
    }

    void remove(String name) throws IOException {
        Files.delete(volume(name));
        NativeFile.syncDirectory(volumes);
        removeOrphanedDeltas(volumes);
    }

    private void removeStaleDeltas(String name) throws IOException {
        Path file = file(name);
        Path current = LayeredVolume.deltaFile(file, LayeredVolume.header(file));
        try (DirectoryStream<Path> deltas = Files.newDirectoryStream(volumes, name + ".????????.delta")) {
            for (Path delta : deltas) {
                if (!delta.equals(current)) {
                    Files.delete(delta);
                }
            }
        }
    }

    /** Removes deltas whose volume is gone. */
    private static void removeOrphanedDeltas(Path directory) throws IOException {
        Set<String> names = new HashSet<>(mainFiles(directory));
        try (DirectoryStream<Path> deltas = Files.newDirectoryStream(directory, "*.????????.delta")) {
            for (Path delta : deltas) {
                String name = delta.getFileName().toString().replaceFirst("\\.[0-9a-f]{8}\\.delta$", "");
                if (!names.contains(name)) {
                    Files.delete(delta);
                }
            }
        }
    }

    /** The layers that volumes need. */
    Set<ChunkId> neededLayers() throws IOException {
        Set<ChunkId> needed = new HashSet<>();
        for (String name : names()) {
            TinyHeader header = LayeredVolume.header(file(name));
            while (header.baseIsLayer() && needed.add(header.base())) {
                header = LayeredVolume.header(layer(header.base()));
            }
        }
        return needed;
    }

    /** Removes the layers that no volume needs. */
    void removeUnneededLayers() throws IOException {
        Set<ChunkId> needed = neededLayers();
        for (String name : mainFiles(layers)) {
            if (!name.matches("[0-9a-f]{64}") || !needed.contains(ChunkId.ofHex(name))) {
                Files.delete(layers.resolve(name + LayeredVolume.SUFFIX));
            }
        }
        NativeFile.syncDirectory(layers);
        removeOrphanedDeltas(layers);
    }
}
