package dev.stardust.chunk.offline;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.DiskFile;
import dev.stardust.chunk.format.TreeImage;
import dev.stardust.chunk.manifest.DiskData;
import dev.stardust.chunk.manifest.ImageExporter;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.ImportResult;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.offline.ImageRecord.Origin;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.GarbageCollector;
import dev.stardust.chunk.store.Posix;
import dev.stardust.chunk.store.SweepReport;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.hypervisor.libc.HostSystem;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;

/**
 * A deduplicating store of images and volumes in one directory, used without a cluster. {@code chunks} holds each
 * unique chunk once, and {@code images} holds one record per image. Only one process can open it at a time. A completed
 * import is durable.
 */
public final class LocalStore implements AutoCloseable {
    private static final int THREADS = Runtime.getRuntime().availableProcessors();

    private final ChunkStore chunks;
    private final ImageCatalog catalog;
    private final LocalVolumes volumes;
    private final Path scrubFile;
    private final Path temporary;

    private LocalStore(ChunkStore chunks, ImageCatalog catalog, Path directory) throws IOException {
        this.chunks = chunks;
        this.catalog = catalog;
        volumes = new LocalVolumes(directory, chunks, catalog);
        scrubFile = directory.resolve("scrub.json");
        temporary = directory.resolve("tmp");
    }

    /**
     * Opens the store in {@code directory}, creating it if needed.
     *
     * @throws IOException if another process has it open, or it cannot be read
     */
    public static LocalStore open(Path directory) throws IOException {
        return over(directory, ChunkStore::open);
    }

    /**
     * Preloads the classes and native libraries that opening a store needs. This takes about 0.1 s, which a short-lived
     * process can overlap with its other start-up work.
     */
    public static void warmUp() {
        if (HostSystem.IS_LINUX) {
            Posix.LIBC.close(-1);
        }
        ByteBuffer one = ByteBuffer.allocateDirect(1);
        ChunkCodec.encode(Blake3.hash(one), one, ChunkCodec.DEFAULT_LEVEL);
        SealedJson.warmUp(new ImageRecord("", "", 0, "", ImageRecord.DISK));
    }

    /** As {@link #open(Path)}; what is stored from now on is compressed with that level of zstd. */
    public static LocalStore open(Path directory, int zstdLevel) throws IOException {
        ChunkCodec.requireLevel(zstdLevel);
        return over(directory, chunks -> ChunkStore.open(chunks).compressing(zstdLevel));
    }

    /** Opens the chunks of a store. */
    @FunctionalInterface
    public interface ChunksOpener {
        ChunkStore open(Path chunks) throws IOException;
    }

    /** Like {@link #open(Path)}, with a custom way to open the chunk store. */
    public static LocalStore over(Path directory, ChunksOpener opener) throws IOException {
        ImageCatalog catalog = new ImageCatalog(directory.resolve("images"));
        LocalStore store = new LocalStore(opener.open(directory.resolve("chunks")), catalog, directory);
        DiskFile.removeLeftovers(store.temporary); // Safe, because this process now holds the store's lock.
        return store;
    }

    /** Its volumes. */
    public LocalVolumes volumes() {
        return volumes;
    }

    /** Its images, by name. */
    public List<ImageRecord> images() throws IOException {
        return catalog.all();
    }

    /** An image. @throws NoSuchFileException when there is none of that name */
    public ImageRecord image(String name) throws IOException {
        return catalog.get(name)
                .orElseThrow(() -> new NoSuchFileException(name, null, "no such image: see 'stardust image ls'"));
    }

    /**
     * Imports an image under a name; durable when this returns.
     *
     * @param digest whether to take the SHA-256 of the whole too
     * @throws FileAlreadyExistsException when there is an image of that name
     */
    public ImportResult importImage(String name, DiskData data, boolean digest, Progress progress) throws IOException {
        requireNew(name);
        try (WriterLease lease = chunks.lease()) {
            ImportResult result = new ImageImporter(lease, THREADS).importImage(data, digest, progress);
            Origin origin = Origin.now(data.name(), data instanceof DiskFile file ? file.steps() : List.of());
            catalog.put(new ImageRecord(
                    name, result.root().toString(), result.sizeBytes(), result.sha256(), ImageRecord.DISK, origin));
            return result;
        }
    }

    private void requireNew(String name) throws IOException {
        if (catalog.get(name).isPresent()) {
            throw new FileAlreadyExistsException(
                    name,
                    null,
                    "an image with this name already exists: choose another name with --name, or remove the"
                            + " existing image first");
        }
    }

    /**
     * Like {@link #importImage(String, DiskData, boolean, Progress)}, from a path. A source that is not a raw image,
     * such as a qcow2 file, a tar, a container image or a directory, is first converted in the store's directory.
     */
    public ImportResult importFile(String name, Path file, boolean digest, Progress progress) throws IOException {
        try (TemporaryDirectory work = TemporaryDirectory.in(temporary, "import-");
                DiskData data = DiskFile.open(file, work.path())) {
            return importImage(name, data, digest, progress);
        }
    }

    /** Imports a stream in any format that {@link #importFile} reads; {@code source} names the stream in errors. */
    public ImportResult importStream(String name, String source, InputStream in, boolean digest, Progress progress)
            throws IOException {
        requireNew(name);
        try (TemporaryDirectory work = TemporaryDirectory.in(temporary, "import-");
                DiskData data = DiskFile.open(in, source, work.path())) {
            return importImage(name, data, digest, progress);
        }
    }

    /**
     * Durably imports a directory, a tar or a container image as a file tree instead of a disk.
     *
     * @throws FileAlreadyExistsException if an image with this name exists
     */
    public ImportResult importFiles(String name, Path source) throws IOException {
        requireNew(name);
        try (TemporaryDirectory work = TemporaryDirectory.in(temporary, "import-");
                WriterLease lease = chunks.lease()) {
            ImportResult result = TreeImage.store(source, work.path(), lease, THREADS);
            catalog.put(new ImageRecord(
                    name,
                    result.root().toString(),
                    result.sizeBytes(),
                    "",
                    ImageRecord.FILES,
                    Origin.now(source.toString(), List.of())));
            return result;
        }
    }

    /** The files of an image. @throws IOException when it is a disk */
    public TreeImage files(String name) throws IOException {
        if (!image(name).kind().equals(ImageRecord.FILES)) {
            throw new IOException("image " + name + " is a disk, not a tree of files: see 'stardust image export'");
        }
        return TreeImage.open(manifest(name), chunks)
                .orElseThrow(() ->
                        new IOException("image " + name + " is damaged: the trailer of its file tree is missing"));
    }

    /**
     * Writes the packed file with this BLAKE3 hash, in hex, from any stored tree.
     *
     * @throws NoSuchFileException if no tree has it
     */
    public void copyFile(String hash, OutputStream to) throws IOException {
        ChunkId id = ChunkId.ofHex(hash);
        for (ImageRecord image : catalog.all()) {
            if (image.kind().equals(ImageRecord.FILES) && files(image.name()).copy(id, to)) {
                return;
            }
        }
        throw new NoSuchFileException(hash, null, "no packed file (up to 16 KiB) in this store has this hash");
    }

    /** Returns an image's manifest. */
    public Manifest manifest(String name) throws IOException {
        return ManifestStore.read(image(name).root(), chunks);
    }

    /**
     * Writes an image into a new sparse file, which is there whole or not at all.
     *
     * @throws FileAlreadyExistsException when the file is there
     */
    public void export(String name, Path target, Progress progress) throws IOException {
        if (!image(name).kind().equals(ImageRecord.DISK)) {
            throw new IOException("image " + name + " is a tree of files, not a disk: see 'stardust files export'");
        }
        Manifest manifest = manifest(name);
        NewFile.write(target, file -> new ImageExporter(chunks, THREADS).export(manifest, file, progress));
    }

    /**
     * Gives an image an additional name.
     *
     * @param force whether to take the name away from another image
     */
    public void tag(String name, String other, boolean force) throws IOException {
        ImageRecord image = image(name);
        if (!force) {
            requireNew(other);
        }
        catalog.put(new ImageRecord(
                other, image.manifest(), image.sizeBytes(), image.sha256(), image.kind(), image.origin()));
    }

    /** Removes an image. The next {@link #collect} frees the chunks that only this image used. */
    public void remove(String name) throws IOException {
        if (!catalog.remove(name)) {
            image(name);
        }
    }

    /** Frees the chunks and layers that no image or volume needs; see {@link GarbageCollector#collect}. */
    public SweepReport collect(boolean dryRun) throws IOException {
        if (!dryRun) {
            volumes.removeUnneededLayers();
        }
        return chunks.collector().collect(this::forEachChunk, segment -> false, dryRun);
    }

    private void forEachChunk(ChunkSource pieces, Consumer<ChunkId> needed) throws IOException {
        for (ChunkId manifest : manifests()) {
            ManifestStore.forEach(manifest, pieces, needed);
        }
        volumes.forEachChunk(needed);
    }

    /** Lists images first: if a volume is created from an image that is then removed, at least one of them is seen. */
    private Set<ChunkId> manifests() throws IOException {
        Set<ChunkId> ids = new HashSet<>();
        catalog.all().forEach(image -> ids.add(image.root()));
        ids.addAll(volumes.manifests());
        return ids;
    }

    /**
     * Reads and verifies all chunks. An interrupted scrub resumes where it stopped.
     *
     * @param bytesPerSecond the read rate limit; 0 for none
     * @param replica another store to repair from; null for none
     */
    public ScrubResult scrub(long bytesPerSecond, LocalStore replica) throws IOException {
        ChunkSource source = replica == null ? null : replica.chunks;
        return new StoreScrub(chunks, scrubFile, catalog.all(), volumes, source).run(bytesPerSecond);
    }

    /** Returns the space usage, in total and per image. */
    public StoreUsage usage() throws IOException {
        return UsageCounter.count(catalog.all(), chunks);
    }

    @Override
    public void close() throws IOException {
        chunks.close();
    }
}
