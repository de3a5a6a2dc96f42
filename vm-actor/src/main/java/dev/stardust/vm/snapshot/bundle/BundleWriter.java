package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.AtomicFile;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.vm.snapshot.bundle.BundleFormat.Footer;
import dev.stardust.vm.snapshot.bundle.BundleFormat.Header;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;

/** Writes a VM to a bundle (.smolmachine file) in one sequential pass. */
public final class BundleWriter {
    private static final int BUFFER_BYTES = 4 << 20;
    private static final int PARALLEL_BATCHES = 4;

    private final NativeFile file;
    private final BundleKey key;
    private final int level;
    private final NativeBuffer buffer = new NativeBuffer(BUFFER_BYTES);
    private long written;

    /** A chunk as the bundle stores it. {@code encodedLength} is its length before any encryption. */
    private record Packed(ChunkId id, int rawLength, int encodedLength, byte[] stored, ChunkId storedHash) {}

    private BundleWriter(NativeFile file, BundleKey key, int level) {
        this.file = file;
        this.key = key;
        this.level = level;
    }

    /**
     * The options for writing a bundle.
     *
     * @param level the zstd level, from 1 (fast) to 19 (small)
     * @param password the encryption password, or null
     * @param signer the signing key, or null
     */
    public record Options(int level, char[] password, SigningKey signer) {
        public Options {
            ChunkCodec.requireLevel(level);
        }
    }

    /**
     * Writes a bundle atomically. Only its owner can read the file.
     *
     * @param node the source of the chunks, which several threads call
     */
    public static void write(Path target, PackedVm vm, ChunkBatch.Node node, Options options, Progress progress)
            throws IOException {
        vm.requireProtectedRegions(options.password() != null, target);
        AtomicFile.write(target, file -> {
            // Removes the temporary file if the program is interrupted.
            file.path().toFile().deleteOnExit();
            OwnerOnly.make(file.path());
            Header header = options.password() == null ? Header.PLAIN : BundleKey.newHeader();
            BundleKey key = options.password() == null ? null : BundleKey.of(options.password(), header, target);
            new BundleWriter(file, key, options.level()).write(vm, node, header, options.signer(), progress);
        });
    }

    private void write(PackedVm vm, ChunkBatch.Node node, Header header, SigningKey signer, Progress progress)
            throws IOException {
        put(ByteBuffer.wrap(header.bytes()));
        List<ChunkId> ids =
                List.copyOf(vm.chunks(id -> ChunkBatch.ask(node, List.of(id)).get(0)));
        byte[] json = vm.json().getBytes(StandardCharsets.UTF_8);
        ByteBuffer contents = ByteBuffer.allocate(
                        Math.addExact(4 + json.length, Math.multiplyExact(ids.size(), BundleFormat.ENTRY_BYTES)))
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(json.length)
                .put(json);
        putChunks(ids, node, contents, progress);
        byte[] stored = key == null ? contents.array() : key.seal(BundleKey.CONTENTS, contents.flip());
        put(ByteBuffer.wrap(stored));
        ChunkId root = BundleFormat.root(header.bytes(), stored);
        byte[] by =
                signer == null ? new byte[Footer.SIGNER_BYTES] : signer.signer().keyBytes();
        byte[] signature = signer == null ? new byte[Footer.SIGNATURE_BYTES] : signer.sign(root);
        put(ByteBuffer.wrap(new Footer(stored.length, root, by, signature).bytes()));
        flush();
    }

    /** Fetches and compresses several batches at once, so that the node, the network and this process all stay busy. */
    private void putChunks(List<ChunkId> ids, ChunkBatch.Node node, ByteBuffer index, Progress progress)
            throws IOException {
        Lane lane = Background.shared().lane("pack", PARALLEL_BATCHES);
        Deque<Future<List<Packed>>> pending = new ArrayDeque<>();
        long bytes = 0;
        try {
            for (int next = 0; next < ids.size() || !pending.isEmpty(); ) {
                for (; next < ids.size() && pending.size() < PARALLEL_BATCHES; next += ChunkBatch.MOST) {
                    int first = next;
                    List<ChunkId> batch = ids.subList(first, Math.min(ids.size(), first + ChunkBatch.MOST));
                    pending.add(lane.submit(() -> pack(first, batch, node)));
                }
                for (Packed chunk : await(pending.remove())) {
                    index.put(chunk.id().toBytes())
                            .put(chunk.storedHash().toBytes())
                            .putShort((short) (chunk.rawLength() - 1))
                            .putShort((short) (chunk.encodedLength() - 1));
                    put(ByteBuffer.wrap(chunk.stored()));
                    bytes += chunk.rawLength();
                }
                progress.bytes(bytes, 0);
            }
        } finally {
            lane.shutdown();
        }
    }

    /** @param first the number of the batch's first chunk in the bundle */
    private List<Packed> pack(int first, List<ChunkId> ids, ChunkBatch.Node node) throws IOException {
        List<Packed> packed = new ArrayList<>();
        for (byte[] raw : ChunkBatch.ask(node, ids)) {
            ChunkId id = ids.get(packed.size());
            StoredChunk chunk = ChunkCodec.encode(id, ByteBuffer.wrap(raw), level);
            int length = chunk.bytes().remaining();
            if (key != null) {
                byte[] sealed = key.seal(first + (long) packed.size(), chunk.bytes());
                packed.add(new Packed(id, raw.length, length, sealed, Blake3.hash(sealed)));
            } else if (chunk.compressed()) {
                byte[] compressed = new byte[length];
                chunk.bytes().get(compressed);
                packed.add(new Packed(id, raw.length, length, compressed, Blake3.hash(compressed)));
            } else {
                packed.add(new Packed(id, raw.length, length, raw, id));
            }
        }
        return packed;
    }

    private static List<Packed> await(Future<List<Packed>> batch) throws IOException {
        try {
            return batch.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while writing the bundle");
        } catch (ExecutionException e) {
            if (e.getCause() instanceof RuntimeException unchecked) {
                throw unchecked;
            }
            throw e.getCause() instanceof IOException io ? io : new IOException(e.getCause());
        }
    }

    private void put(ByteBuffer bytes) throws IOException {
        while (bytes.hasRemaining()) {
            if (!buffer.buffer().hasRemaining()) {
                flush();
            }
            int part = Math.min(bytes.remaining(), buffer.buffer().remaining());
            buffer.buffer().put(bytes.slice().limit(part));
            bytes.position(bytes.position() + part);
        }
    }

    private void flush() throws IOException {
        int length = buffer.buffer().position();
        file.write(written, buffer.address(), length);
        written += length;
        buffer.buffer().clear();
    }
}
