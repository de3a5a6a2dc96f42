package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.UnsupportedVersionException;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Objects;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Saved memory: a manifest, and patches that replace single pages of its chunks. An incremental snapshot uses patches
 * so that one changed page does not replace a whole chunk. Stored as one manifest, so that code that only lists chunks
 * need not know about patches ({@code docs/internals/formats-chunk.md}).
 *
 * @param patches has the size of {@code extents}. Each of its chunks is one page, and lies within one extent
 */
public record PatchedManifest(Manifest extents, Manifest patches) {
    private static final long MAGIC = ByteBuffer.wrap("SDPATCHM".getBytes(StandardCharsets.US_ASCII))
            .order(ByteOrder.LITTLE_ENDIAN)
            .getLong();
    private static final int VERSION = 1;

    /** The magic number and the version. Plain memory consists of whole pages, so the size reveals a trailer. */
    private static final int TRAILER_BYTES = 12;

    public PatchedManifest {
        for (int patch = 0; patch < patches.count(); patch++) {
            int extent = extents.firstEndingAfter(patches.offset(patch));
            if (patches.length(patch) != PageRuns.PAGE_BYTES
                    || extent == extents.count()
                    || extents.offset(extent) > patches.offset(patch)
                    || extents.end(extent) < patches.end(patch)) {
                throw new IllegalArgumentException(
                        "the patch at offset " + patches.offset(patch) + " is not one page within one extent");
            }
        }
    }

    /** Returns a manifest without patches. */
    public static PatchedManifest of(Manifest extents) {
        return new PatchedManifest(
                extents, Manifest.builder(extents.sizeBytes()).build());
    }

    /** Reads and validates saved memory, with or without patches. */
    public static PatchedManifest read(ChunkId root, ChunkSource source) throws IOException {
        Manifest all = ManifestStore.read(root, source);
        if (all.sizeBytes() % PageRuns.PAGE_BYTES != TRAILER_BYTES) {
            return of(all);
        }
        try {
            long size = (all.sizeBytes() - TRAILER_BYTES) / 2;
            int trailer = all.count() - 1;
            if (trailer < 0 || all.offset(trailer) != 2 * size) {
                throw new IllegalArgumentException("it has no trailer");
            }
            checkTrailer(source.fetch(all.id(trailer)));
            Manifest.Builder patches = Manifest.builder(size);
            for (int i = all.firstEndingAfter(size); i < trailer; i++) {
                patches.add(all.offset(i) - size, all.length(i), all.id(i));
            }
            return new PatchedManifest(Manifest.builder(size).keep(all, 0, size).build(), patches.build());
        } catch (IllegalArgumentException e) {
            throw new CorruptChunkException("the saved memory " + root + " is damaged: " + e.getMessage());
        }
    }

    private static void checkTrailer(byte[] bytes) throws IOException {
        ByteBuffer trailer = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        if (bytes.length != TRAILER_BYTES || trailer.getLong() != MAGIC) {
            throw new IllegalArgumentException("it has no trailer");
        }
        UnsupportedVersionException.check("the saved memory", trailer.getInt(), VERSION);
    }

    /** Stores this manifest and returns its root. Without patches, the result is a plain manifest. */
    public ChunkId write(ChunkSink sink) throws IOException {
        if (patches.count() == 0) {
            return ManifestStore.write(extents, sink);
        }
        ByteBuffer trailer = ByteBuffer.allocateDirect(TRAILER_BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(MAGIC)
                .putInt(VERSION)
                .flip();
        ChunkId id = Blake3.hash(trailer);
        sink.put(id, trailer);
        long size = extents.sizeBytes();
        return ManifestStore.write(
                Manifest.builder(2 * size + TRAILER_BYTES)
                        .addAll(0, extents)
                        .addAll(size, patches)
                        .add(2 * size, TRAILER_BYTES, id)
                        .build(),
                sink);
    }

    /** Returns the chunks that {@link #readExtent} reads. */
    public Stream<ChunkId> chunks(int extent) {
        return Stream.concat(Stream.of(extents.id(extent)), patchesOf(extent).mapToObj(patches::id));
    }

    /** Returns the numbers of the patches within an extent. */
    private IntStream patchesOf(int extent) {
        return IntStream.range(firstPatchOf(extent), patches.firstEndingAfter(extents.end(extent)));
    }

    private int firstPatchOf(int extent) {
        return patches.firstEndingAfter(extents.offset(extent));
    }

    /** Writes an extent's content, with its patches applied, to {@code address}. */
    public void readExtent(int extent, ChunkReader chunks, long address) throws IOException {
        chunks.read(extents.id(extent), extents.length(extent), address);
        for (int i = firstPatchOf(extent); i < patches.count() && patches.offset(i) < extents.end(extent); i++) {
            chunks.read(patches.id(i), patches.length(i), address + patches.offset(i) - extents.offset(extent));
        }
    }

    /** Stores each patched extent as a new chunk. The result no longer has the content that the patches replaced. */
    public Manifest flatten(ChunkTier chunks) throws IOException {
        int[] patched = IntStream.range(0, extents.count())
                .filter(extent -> patchesOf(extent).count() > 0)
                .toArray();
        chunks.await(IntStream.of(patched).boxed().flatMap(this::chunks).toList());
        Manifest.Builder flat = Manifest.builder(extents.sizeBytes());
        NativeBuffer content = new NativeBuffer(FastCdc.MAX_CHUNK_BYTES);
        try {
            for (int extent = 0; extent < extents.count(); extent++) {
                ChunkId id = extents.id(extent);
                if (Arrays.binarySearch(patched, extent) >= 0) {
                    readExtent(extent, chunks, content.address());
                    id = Blake3.hash(content.address(), extents.length(extent));
                    chunks.put(id, content.buffer().slice(0, extents.length(extent)));
                }
                flat.add(extents.offset(extent), extents.length(extent), id);
            }
        } finally {
            Reference.reachabilityFence(content);
        }
        return flat.build();
    }

    /** Returns how many bytes may differ from {@code other}, judging by the chunks at each offset. */
    public long bytesOtherThan(PatchedManifest other) {
        long bytes = extents.bytesOtherThan(other.extents);
        for (int extent = 0; extent < extents.count(); extent++) {
            if (extents.id(extent).equals(other.extents.idAt(extents.offset(extent)))) {
                for (long at = extents.offset(extent); at < extents.end(extent); at += PageRuns.PAGE_BYTES) {
                    bytes += Objects.equals(patches.idAt(at), other.patches.idAt(at)) ? 0 : PageRuns.PAGE_BYTES;
                }
            }
        }
        return bytes;
    }
}
