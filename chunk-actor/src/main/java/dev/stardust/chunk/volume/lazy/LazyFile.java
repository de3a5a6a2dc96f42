package dev.stardust.chunk.volume.lazy;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.stream.IntStream;

/**
 * A lazily loaded memory file: holds a VM's saved memory and is filled in fixed-size pieces while guests already run on
 * it. A marker file next to it shows readers which pieces are present ({@code docs/internals/formats-chunk.md}).
 * Neither file is synced until loading completes, so they are valid only until the host reboots. Thread safe.
 */
public final class LazyFile implements AutoCloseable {
    /** The file name suffix. */
    public static final String END = ".arriving";

    private final PatchedManifest content;
    private final int shift;
    private final NavigableMap<Long, NativeFile> data = new TreeMap<>();

    private final PieceMarks here;

    /**
     * One of several files that hold the content together. No extent crosses its bounds.
     *
     * @param whole the additional name that the file gets once it is complete
     */
    public record Part(long offset, Path file, Path whole) {}

    /**
     * Opens content that was created since the host last booted, to continue filling it. {@code file} only names the
     * marker file.
     */
    LazyFile(Path file, List<Part> parts, PatchedManifest content) throws IOException {
        this.content = content;
        Manifest manifest = content.extents();
        // Older versions derive the piece size from the size of the whole memory.
        here = new PieceMarks(here(file), shift(manifest), PieceMarks.shiftFor(manifest.sizeBytes()));
        shift = here.shift();
        try {
            for (Part part : parts) {
                data.put(part.offset(), NativeFile.openWrite(part.file()));
            }
        } catch (IOException e) {
            close();
            throw e;
        }
    }

    /** Creates or replaces the file. The first piece and all zero pieces are present on return. */
    public static void create(Path file, Manifest manifest, ChunkReader chunks) throws IOException {
        create(file, PatchedManifest.of(manifest), chunks);
    }

    /** Creates or replaces the file of saved memory that may have patches. */
    public static void create(Path file, PatchedManifest content, ChunkReader chunks) throws IOException {
        delete(file);
        try (NativeFile empty = NativeFile.create(file)) {
            empty.truncate(content.extents().sizeBytes());
        }
        createMarks(file, List.of(new Part(0, file, null)), content, chunks);
    }

    /** Creates or replaces the marker file for parts that exist. */
    public static void create(Path file, List<Part> parts, Manifest manifest, ChunkReader chunks) throws IOException {
        createMarks(file, parts, PatchedManifest.of(manifest), chunks);
    }

    private static void createMarks(Path file, List<Part> parts, PatchedManifest content, ChunkReader chunks)
            throws IOException {
        int shift = shift(content.extents());
        PieceMarks.create(here(file), shift, piece -> extents(content.extents(), shift, piece)
                .findAny()
                .isEmpty());
        try (LazyFile made = new LazyFile(file, parts, content)) {
            made.fill(0, chunks, new NativeBuffer(FastCdc.MAX_CHUNK_BYTES));
        }
    }

    /** Returns the chunks that {@link #create} reads. */
    public static List<ChunkId> firstChunks(Manifest manifest) {
        return firstChunks(PatchedManifest.of(manifest));
    }

    /** Returns the chunks that {@link #create} reads. */
    public static List<ChunkId> firstChunks(PatchedManifest content) {
        return extents(content.extents(), shift(content.extents()), 0)
                .boxed()
                .flatMap(content::chunks)
                .toList();
    }

    /** Deletes the memory file and its marker file. */
    public static void delete(Path file) throws IOException {
        Files.deleteIfExists(here(file));
        Files.deleteIfExists(file);
    }

    /** Returns whether a base's memory file, which may be null, is lazily loaded. */
    public static boolean is(Object base) {
        return base != null && base.toString().endsWith(END);
    }

    /** Returns whether a marker file shows that loading has finished. */
    public static boolean isComplete(Path here) throws IOException {
        return PieceMarks.isComplete(here);
    }

    /** Returns the path of the marker file. */
    public static Path here(Path file) {
        return Path.of(file + ".here");
    }

    /** Returns the file in which the reader with this directory lists the pieces that it accesses. */
    public static Path wanted(Path directory) {
        return directory.resolve("memory.wanted");
    }

    /** The last piece also covers the zeros after the last extent, so that unused headroom does not enlarge pieces. */
    private static int shift(Manifest manifest) {
        return PieceMarks.shiftFor(manifest.count() == 0 ? 1 : manifest.end(manifest.count() - 1));
    }

    private static IntStream extents(Manifest manifest, int shift, long piece) {
        return IntStream.range(manifest.firstEndingAfter(piece << shift), manifest.count())
                .takeWhile(extent -> manifest.offset(extent) >> shift <= piece);
    }

    /** Returns the pieces that were missing when the file was opened. */
    BitSet lacking() {
        return here.lacking();
    }

    long pieceBytes() {
        return 1L << shift;
    }

    List<ChunkId> chunks(int[] pieces) {
        return IntStream.of(pieces)
                .flatMap(piece -> extents(content.extents(), shift, piece))
                .boxed()
                .flatMap(content::chunks)
                .toList();
    }

    /** Two threads may fill one piece while a guest reads it, so patches are applied before anything is written. */
    void fill(int piece, ChunkReader chunks, NativeBuffer scratch) throws IOException {
        Manifest manifest = content.extents();
        try {
            for (int extent : extents(manifest, shift, piece).toArray()) {
                content.readExtent(extent, chunks, scratch.address());
                Map.Entry<Long, NativeFile> part = data.floorEntry(manifest.offset(extent));
                part.getValue()
                        .write(manifest.offset(extent) - part.getKey(), scratch.address(), manifest.length(extent));
            }
        } finally {
            Reference.reachabilityFence(scratch);
        }
        here.markPresent(piece, piece + 1);
    }

    /** Marks the file as complete and syncs it. */
    void finish() throws IOException {
        here.markComplete();
        for (NativeFile part : data.values()) {
            part.sync();
        }
    }

    /** Hard-links the file to its final name, which only a complete and durable file may have. */
    static void link(Part part) throws IOException {
        try {
            Files.createLink(part.whole(), part.file());
        } catch (FileAlreadyExistsException e) {
            // The file was also fetched as a whole.
        }
    }

    @Override
    public void close() throws IOException {
        try (here) {
            for (NativeFile part : data.values()) {
                part.close();
            }
        }
    }
}
