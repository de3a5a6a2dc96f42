package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.background.Background;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.IntConsumer;
import java.util.stream.Stream;

/**
 * The contents of an opened bundle: the VM's description and random access to its chunks. Each chunk is verified when
 * it is read.
 */
public final class BundleContents implements ChunkSource {
    private static final int MOST_JSON = 1 << 20;

    private static final int THREADS = Math.min(8, Runtime.getRuntime().availableProcessors());

    private final BundleFile file;
    private final BundleKey key;
    private final ByteBuffer index;
    private final long[] offsets;
    private final Map<ChunkId, Integer> numbers;
    private final PackedVm vm;

    BundleContents(BundleFile file, byte[] contents, BundleKey key, long end) throws IOException {
        this.file = file;
        this.key = key;
        ByteBuffer in = ByteBuffer.wrap(contents).order(ByteOrder.LITTLE_ENDIAN);
        int json = contents.length < 4 ? -1 : in.getInt();
        if (json < 0 || json > Math.min(MOST_JSON, in.remaining()) || (in.remaining() - json) % entryBytes() != 0) {
            throw BundleFormat.damaged(file, "the configuration length");
        }
        vm = PackedVm.ofJson(new String(contents, 4, json, StandardCharsets.UTF_8), file);
        vm.requireProtectedRegions(key != null, file);
        index = in.position(4 + json).slice().order(ByteOrder.LITTLE_ENDIAN);
        int count = index.capacity() / entryBytes();
        offsets = new long[count + 1];
        offsets[0] = BundleFormat.HEADER_BYTES;
        numbers = new HashMap<>();
        for (int i = 0; i < count; i++) {
            offsets[i + 1] = offsets[i] + storedLength(i) + (key == null ? 0 : BundleKey.TAG_BYTES);
            if (numbers.put(id(i), i) != null) {
                throw BundleFormat.damaged(file, "the index (duplicate entry)");
            }
        }
        if (offsets[count] != end) {
            throw BundleFormat.damaged(file, "a length in the index");
        }
    }

    private static int entryBytes() {
        return BundleFormat.ENTRY_BYTES;
    }

    private ChunkId id(int number) {
        return ChunkId.get(index, number * entryBytes());
    }

    private ChunkId storedHash(int number) {
        return ChunkId.get(index, number * entryBytes() + ChunkId.BYTES);
    }

    private int rawLength(int number) {
        return 1 + Short.toUnsignedInt(index.getShort(number * entryBytes() + 2 * ChunkId.BYTES));
    }

    private int storedLength(int number) {
        return 1 + Short.toUnsignedInt(index.getShort(number * entryBytes() + 2 * ChunkId.BYTES + 2));
    }

    /** Returns the packed VM. */
    public PackedVm vm() {
        return vm;
    }

    /** Returns the number of chunks. */
    public int count() {
        return numbers.size();
    }

    /** Returns the total uncompressed size of the chunks. */
    public long rawBytes() {
        long sum = 0;
        for (int i = 0; i < count(); i++) {
            sum += rawLength(i);
        }
        return sum;
    }

    @Override
    public byte[] fetch(ChunkId id) throws IOException {
        try {
            return ChunkCodec.decode(stored(id));
        } catch (CorruptChunkException e) {
            throw damaged(id, e);
        }
    }

    /** Copies one chunk without compressing it again. */
    void copy(ChunkId id, ChunkSink sink) throws IOException {
        try {
            sink.putVerified(stored(id));
        } catch (CorruptChunkException e) {
            throw damaged(id, e);
        }
    }

    private BundleException damaged(ChunkId id, CorruptChunkException cause) {
        return new BundleException(BundleFormat.damaged(file, "chunk " + id).getMessage(), cause);
    }

    /** Returns a chunk as the bundle's author wrote it. Its content has not been compared with its id yet. */
    private StoredChunk stored(ChunkId id) throws IOException {
        Integer number = numbers.get(id);
        if (number == null) {
            throw new ChunkMissingException(id);
        }
        byte[] stored = file.read(offsets[number], (int) (offsets[number + 1] - offsets[number]));
        // Verify the signed hash before decrypting or decompressing anything.
        boolean whole = Blake3.hash(stored).equals(storedHash(number));
        byte[] plain = !whole || key == null ? stored : key.open(number, stored);
        if (!whole || plain == null) {
            throw BundleFormat.damaged(file, "chunk " + id);
        }
        int length = rawLength(number);
        return new StoredChunk(id, length, plain.length < length, ByteBuffer.wrap(plain));
    }

    /** Copies all of the VM's chunks to {@code sink}. */
    public void copy(ChunkSink sink, Progress progress) throws IOException {
        copy(vm, sink, progress);
    }

    /** Copies the chunks of {@code wanted}, which may be a part of the packed VM, such as its disks only. */
    public void copy(PackedVm wanted, ChunkSink sink, Progress progress) throws IOException {
        copy(needed(wanted), sink, progress);
    }

    /**
     * Copies only the chunks that {@code tier} lacks. Use it only for a bundle that has been fully read once. Otherwise
     * its author could obtain any chunk of the cluster by naming its id.
     */
    void copyMissing(PackedVm wanted, ChunkTier tier, Progress progress) throws IOException {
        Set<ChunkId> missing = new LinkedHashSet<>();
        for (ChunkId id : needed(wanted)) {
            if (!tier.has(id)) {
                missing.add(id);
            }
        }
        copy(missing, tier, progress);
    }

    private void copy(Set<ChunkId> ids, ChunkSink sink, Progress progress) throws IOException {
        forEach(ids, id -> copy(id, sink), progress);
        sink.sync();
    }

    interface Step {
        void run(ChunkId id) throws IOException;
    }

    /**
     * Runs a step for each chunk, roughly in order and on several threads. After a failure, it throws once no step runs
     * any more.
     */
    void forEach(Set<ChunkId> ids, Step step, Progress progress) throws IOException {
        long total = rawBytes(ids);
        Queue<ChunkId> left = new ConcurrentLinkedQueue<>(ids);
        LongAdder done = new LongAdder();
        // The requests to a web server grow only while the reads are sequential.
        int helperCount = BundleFile.isOnWeb(file.toString()) ? 0 : THREADS - 1;
        CompletableFuture<Void> helpers = CompletableFuture.allOf(Stream.generate(() -> CompletableFuture.runAsync(
                        () -> help(left, step, done), Background.shared().executor("bundle-copy")))
                .limit(helperCount)
                .toArray(CompletableFuture[]::new));
        try {
            drain(left, step, bytes -> {
                done.add(bytes);
                progress.bytes(done.sum(), total);
            });
        } finally {
            helpers.exceptionally(reportedBelow -> null).join();
        }
        try {
            helpers.join();
        } catch (CompletionException e) {
            if (e.getCause() instanceof IOException failure) {
                throw failure;
            }
            throw e.getCause() instanceof RuntimeException failure ? failure : e;
        }
        progress.bytes(total, total);
    }

    private void help(Queue<ChunkId> left, Step step, LongAdder done) {
        try {
            drain(left, step, done::add);
        } catch (IOException e) {
            throw new CompletionException(e);
        }
    }

    private void drain(Queue<ChunkId> left, Step step, IntConsumer onBytes) throws IOException {
        try {
            for (ChunkId id = left.poll(); id != null; id = left.poll()) {
                step.run(id);
                onBytes.accept(rawLength(numbers.get(id)));
            }
        } finally {
            left.clear(); // A failure stops the other threads.
        }
    }

    /** Reads and verifies all of the VM's chunks. */
    public void verify(Progress progress) throws IOException {
        copy(
                new ChunkSink() {
                    @Override
                    public int put(ChunkId id, ByteBuffer raw) {
                        return 0;
                    }

                    @Override
                    public void sync() {}
                },
                progress);
    }

    private long rawBytes(Collection<ChunkId> ids) {
        return ids.stream().mapToLong(id -> rawLength(numbers.get(id))).sum();
    }

    Set<ChunkId> needed(PackedVm wanted) throws IOException {
        try {
            Set<ChunkId> needed = wanted.chunks(this);
            for (ChunkId id : needed) {
                if (!numbers.containsKey(id)) {
                    throw new ChunkMissingException(id);
                }
            }
            return needed;
        } catch (ChunkMissingException e) {
            throw new BundleException(
                    file + " is incomplete: part of its VM is missing. Create the bundle again with 'stardust pack' ("
                            + e.getMessage() + ")",
                    e);
        }
    }
}
