package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestPart;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.UnsupportedVersionException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.function.IntConsumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Maps each extent of a disk to its chunk's location in this host's segment files. The node writes the map, and the
 * worker that serves the disk reads it. It is one {@link ExtentFile} or, for a large manifest, a {@link PartTable} whose
 * parts are opened when they are first read. If that fails, the accessors throw {@link UncheckedIOException}.
 */
public final class ExtentMap implements Extents {
    private final ChunkId root;
    private final UUID store;
    private final long sizeBytes;
    private final boolean linked;

    /** Null if the map is one file. */
    private final Path partDirectory;

    private final List<ManifestPart> parts;
    private final int[] firsts;
    private final long[] ends;
    private final AtomicReferenceArray<ExtentFile> files;

    private ExtentMap(Path file) throws IOException {
        ByteBuffer bytes = ExtentFile.map(file);
        UnsupportedVersionException.check(file, bytes.getInt(8), PartTable.VERSION);
        root = ChunkId.get(bytes, 40);
        store = ExtentFile.store(bytes);
        sizeBytes = bytes.getLong(16);
        linked = Files.isSymbolicLink(file);
        if (bytes.getInt(8) == PartTable.VERSION) {
            partDirectory = PartTable.partsOf(file.toRealPath().getParent());
            parts = PartTable.read(bytes, file);
            files = new AtomicReferenceArray<>(parts.size());
        } else {
            ExtentFile whole = ExtentFile.of(bytes, file);
            partDirectory = null;
            parts = List.of(new ManifestPart(root, 0, whole.count(), sizeBytes));
            files = new AtomicReferenceArray<>(new ExtentFile[] {whole});
        }
        firsts = IntStream.concat(IntStream.of(0), parts.stream().mapToInt(part -> part.first() + part.count()))
                .toArray();
        ends = parts.stream().mapToLong(ManifestPart::end).toArray();
    }

    /**
     * Writes a disk's extent map, atomically and durably. Every chunk must be in {@code store}. While the map is in
     * use, garbage collection must be told that its segments are held, so that the chunks do not move.
     *
     * @param root the id under which {@code manifest} is stored
     * @throws dev.stardust.chunk.store.ChunkMissingException if a chunk is missing
     */
    public static void write(Path file, Manifest manifest, ChunkId root, ChunkStore store) throws IOException {
        write(file, manifest, root, store, ExtentFile.Kind.COMPLETE);
    }

    /**
     * Like {@link #write}, but allows missing chunks. An {@link LazyMap} records their locations once they are
     * fetched.
     */
    public static void writeArriving(Path file, Manifest manifest, ChunkId root, ChunkStore store) throws IOException {
        write(file, manifest, root, store, ExtentFile.Kind.PRIVATE);
    }

    /** Writes the map of a disk of zeros that belongs to no store. */
    public static void writeScratch(Path file, long sizeBytes) throws IOException {
        ExtentFile.writeScratch(file, sizeBytes);
    }

    static void write(Path file, Manifest manifest, ChunkId root, ChunkStore store, ExtentFile.Kind kind)
            throws IOException {
        ExtentFile.write(
                file, manifest, new ManifestPart(root, 0, manifest.count(), manifest.sizeBytes()), store, kind);
    }

    /**
     * Opens and checks an extent map.
     *
     * @throws CorruptChunkException when it is damaged
     * @throws UnsupportedVersionException when a newer release wrote it
     */
    public static ExtentMap open(Path file) throws IOException {
        return new ExtentMap(file);
    }

    @Override
    public long sizeBytes() {
        return sizeBytes;
    }

    /** Whether the map was opened through a link to a shared map. */
    public boolean isLinked() {
        return linked;
    }

    /** The store whose segments it points into. */
    public UUID store() {
        return store;
    }

    /** The root id of the disk's manifest. */
    public ChunkId manifest() {
        return root;
    }

    /** Reads the disk's manifest. A disk of zeros has none in the store. */
    public Manifest readManifest(ChunkSource source) throws IOException {
        return root.isZero() ? Manifest.builder(sizeBytes).build() : ManifestStore.read(root, source);
    }

    /** Returns whether the map points into a segment, which {@code ChunkStore.collect} must then not compact. */
    public boolean holds(int segment) {
        return IntStream.range(0, count()).anyMatch(i -> segment(i) == segment);
    }

    boolean hasParts() {
        return partDirectory != null;
    }

    /** Returns the parts. A map that is one file has one, whose id is the root. */
    List<ManifestPart> parts() {
        return parts;
    }

    int partOf(int extent) {
        int found = parts.size() == 1 ? 0 : Arrays.binarySearch(firsts, extent);
        return found >= 0 ? found : -found - 2;
    }

    ExtentFile file(int part) throws IOException {
        ExtentFile file = files.get(part);
        if (file == null) {
            file = openPart(partDirectory, parts.get(part), store);
            files.set(part, file);
        }
        return file;
    }

    static ExtentFile openPart(Path directory, ManifestPart part, UUID store) throws IOException {
        Path path = directory.resolve(part.id().hex());
        ExtentFile file = ExtentFile.openPart(path);
        if (!file.root().equals(part.id())
                || file.count() != part.count()
                || file.sizeBytes() != part.end()
                || !file.store().equals(store)) {
            throw new CorruptChunkException(path + " belongs to another extent map");
        }
        return file;
    }

    private ExtentFile opened(int part) {
        try {
            return file(part);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read a part of a disk's extent map; restart its VM: " + e, e);
        }
    }

    @Override
    public int count() {
        return firsts[parts.size()];
    }

    @Override
    public long offset(int i) {
        int part = partOf(i);
        return opened(part).offset(i - firsts[part]);
    }

    @Override
    public int length(int i) {
        int part = partOf(i);
        return opened(part).length(i - firsts[part]);
    }

    @Override
    public boolean isHere(int i) {
        int part = partOf(i);
        return opened(part).isHere(i - firsts[part]);
    }

    int segment(int i) {
        int part = partOf(i);
        return opened(part).segment(i - firsts[part]);
    }

    int recordOffset(int i) {
        int part = partOf(i);
        return opened(part).recordOffset(i - firsts[part]);
    }

    /** Returns the segment and the record offset in one value, for detecting a change. */
    long location(int i) {
        int part = partOf(i);
        return opened(part).location(i - firsts[part]);
    }

    /** Returns the chunk of an extent. */
    public ChunkId id(int i) {
        int part = partOf(i);
        return opened(part).id(i - firsts[part]);
    }

    @Override
    public int firstEndingAfter(long offset) {
        int found = Arrays.binarySearch(ends, offset);
        int part = found >= 0 ? found + 1 : -found - 1;
        return part == parts.size() ? count() : firsts[part] + opened(part).firstEndingAfter(offset);
    }

    /** Visits the extents whose chunk another map does not have at the same offset. Skips the parts that both share. */
    void forEachNotIn(ExtentMap other, IntConsumer extents) {
        Set<ChunkId> shared = other.parts.stream().map(ManifestPart::id).collect(Collectors.toSet());
        parts.stream()
                .filter(part -> !shared.contains(part.id()))
                .flatMapToInt(part -> IntStream.range(part.first(), part.first() + part.count()))
                .filter(i -> !other.has(offset(i), id(i)))
                .forEach(extents);
    }

    private boolean has(long offset, ChunkId id) {
        int i = firstEndingAfter(offset);
        return i < count() && offset(i) == offset && id(i).equals(id);
    }
}
