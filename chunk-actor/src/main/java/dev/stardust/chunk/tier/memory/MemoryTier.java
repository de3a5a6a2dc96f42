package dev.stardust.chunk.tier.memory;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.store.AtomicFile;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.agrona.collections.LongHashSet;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * L1: the decompressed chunks that all VMs of a host share in memory, whichever disks they belong to. A chunk is
 * admitted at its second read, so a single scan displaces nothing. The least recently used chunk is evicted first. The
 * tier is best effort: on a miss, a worker reads the segment. Thread safe.
 */
public final class MemoryTier implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(MemoryTier.class);

    /** Half the average size of a chunk, so that the bytes run out before the slots. */
    private static final int BYTES_PER_SLOT = 16 << 10;

    private record Cached(int entry, int slot, int bytes) {}

    private final Path directory;
    private final ChunkStore store;
    private final long limitBytes;
    private final int slots;
    private final Map<ChunkId, Cached> cached = new ConcurrentHashMap<>();

    /** When each chunk that is not pinned was last read, oldest first. */
    private final Map<ChunkId, Long> lastReadNs = new LinkedHashMap<>();

    private final Map<ChunkId, Integer> pins = new HashMap<>();
    private final LongHashSet readOnce = new LongHashSet();
    private final BitSet usedSlots = new BitSet();
    private final NativeBuffer content = new NativeBuffer(CacheFile.SLOT_BYTES);
    private NativeFile file;
    private CacheFile cache;
    private long generation;
    private final AtomicLong usedBytes = new AtomicLong();
    private String problem = "";
    private boolean closed;

    /**
     * Creates an empty tier.
     *
     * @param directory a directory on an in-memory file system
     * @param limitBytes 0 disables the tier
     */
    public MemoryTier(Path directory, ChunkStore store, long limitBytes) {
        this.directory = directory;
        this.store = store;
        this.limitBytes = limitBytes;
        slots = (int) Math.min(CacheFile.MAX_SLOTS, (limitBytes / BYTES_PER_SLOT / 256 + 1) * 256);
    }

    /** Frees the cache that a node left in a directory, which its workers would otherwise keep in memory. */
    public static void discard(Path directory) throws IOException {
        Path path = directory.resolve(CacheFile.NAME);
        try (NativeFile left = NativeFile.openWrite(path);
                CacheFile mapped = new CacheFile(left, true)) {
            mapped.abandon(left);
        } catch (IOException e) {
            LOG.debug("there is no chunk cache to discard: {}", e.toString());
        }
        Files.deleteIfExists(path);
    }

    /** Records that a VM has read a chunk, from any tier. */
    public synchronized void onRead(ChunkId id) {
        if (lastReadNs.remove(id) != null) {
            lastReadNs.put(id, System.nanoTime());
        } else if (pins.containsKey(id) || readOnce.remove(id.w1())) {
            load(id);
        } else {
            if (readOnce.size() >= slots) {
                readOnce.clear();
            }
            readOnce.add(id.w1());
        }
    }

    /** Keeps a chunk from being evicted once it is loaded. Pins are counted. */
    public synchronized void pin(ChunkId id) {
        pins.merge(id, 1, Integer::sum);
        lastReadNs.remove(id);
    }

    public synchronized void unpin(ChunkId id) {
        if (pins.computeIfPresent(id, (same, count) -> count == 1 ? null : count - 1) == null && has(id)) {
            lastReadNs.put(id, System.nanoTime());
        }
    }

    /** Loads a chunk if it is in the host's store and fits. */
    public synchronized void load(ChunkId id) {
        if (closed || limitBytes == 0 || has(id)) {
            return;
        }
        try {
            Optional<StoredChunk> chunk = store.getStored(id);
            if (chunk.isPresent()) {
                insert(chunk.get());
                problem = "";
            }
        } catch (IOException e) {
            problem = "cannot load a chunk into memory: " + e.getMessage();
        }
    }

    private void insert(StoredChunk chunk) throws IOException {
        if (cache == null) {
            create();
        }
        int length = CacheFile.DATA_AT + chunk.rawLength();
        int bytes = (length + CacheFile.PAGE_BYTES - 1) & -CacheFile.PAGE_BYTES;
        while (usedBytes.get() + bytes > limitBytes || cached.size() == slots) {
            if (lastReadNs.isEmpty()) {
                return;
            }
            evictOldest();
        }
        int first = cache.bucket(chunk.id());
        OptionalInt entry = IntStream.range(first, first + CacheFile.WAYS)
                .filter(i -> cache.entry(i) == 0)
                .findFirst();
        if (entry.isEmpty()) {
            return;
        }
        int slot = usedSlots.nextClearBit(0);
        CacheFile.putSlotHeader(content.buffer(), chunk.id(), chunk.rawLength());
        ChunkCodec.decode(chunk, content.address() + CacheFile.DATA_AT);
        file.write(CacheFile.slotAt(slots, slot), content.address(), length);
        cache.set(entry.getAsInt(), chunk.id(), ++generation, slot);
        usedSlots.set(slot);
        usedBytes.addAndGet(bytes);
        cached.put(chunk.id(), new Cached(entry.getAsInt(), slot, bytes));
        if (!pins.containsKey(chunk.id())) {
            lastReadNs.put(chunk.id(), System.nanoTime());
        }
    }

    private void create() throws IOException {
        Path path = directory.resolve(CacheFile.NAME);
        AtomicFile.write(path, created -> {
            // The table is written instead of left sparse, so that a lack of memory is an error and not SIGBUS.
            try (NativeBuffer page = new NativeBuffer(CacheFile.PAGE_BYTES)) {
                for (long at = 0; at < CacheFile.slotAt(slots, 0); at += CacheFile.PAGE_BYTES) {
                    created.write(at, page.address(), CacheFile.PAGE_BYTES);
                }
                page.buffer().putLong(0, CacheFile.MAGIC).putInt(8, slots);
                created.write(0, page.address(), CacheFile.PAGE_BYTES);
                created.truncate(CacheFile.slotAt(slots, slots));
            }
        });
        file = NativeFile.openWrite(path);
        try {
            cache = new CacheFile(file, true);
        } finally {
            if (cache == null) {
                file.close();
            }
        }
    }

    private void evictOldest() throws IOException {
        ChunkId id = lastReadNs.keySet().iterator().next();
        lastReadNs.remove(id);
        Cached gone = cached.remove(id);
        cache.clear(gone.entry());
        usedSlots.clear(gone.slot());
        usedBytes.addAndGet(-gone.bytes());
        file.punchHole(CacheFile.slotAt(slots, gone.slot()), CacheFile.SLOT_BYTES);
    }

    /** Evicts the chunks that are not pinned and were not read for this long. */
    public synchronized void evictIdle(Duration idle) throws IOException {
        while (!closed
                && !lastReadNs.isEmpty()
                && System.nanoTime() - lastReadNs.values().iterator().next() >= idle.toNanos()) {
            evictOldest();
        }
    }

    public boolean has(ChunkId id) {
        return cached.containsKey(id);
    }

    public long usedBytes() {
        return usedBytes.get();
    }

    public long limitBytes() {
        return limitBytes;
    }

    /** Returns why the last load failed, or an empty text. */
    public synchronized String problem() {
        return problem;
    }

    @Override
    public synchronized void close() throws IOException {
        closed = true;
        if (cache != null) {
            cache.close();
            cache = null;
            file.close();
            discard(directory);
        }
    }
}
