package dev.stardust.chunk.tier.memory;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.io.IOException;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.util.stream.IntStream;
import org.agrona.UnsafeApi;

/**
 * A mapping of the file in which a host's VMs share decompressed chunks. The node writes it, and workers read it without
 * locks. The file is sparse and on an in-memory file system.
 *
 * <pre>
 *      0  magic "SDCACHE1", which is erased when the node abandons the file
 *      8  number of slots n, a multiple of 256
 *   4096  2n table entries in buckets of 8: tag (16 bits), generation (24), slot + 1 (24); 0 if free
 *         n slots of 68 KiB: chunk id, length (u32), and from offset 64 the chunk's bytes
 * </pre>
 *
 * <p>The node fills a slot before it sets the entry, and clears the entry before it frees the slot. A reader that finds
 * the same entry before and after copying therefore has the right bytes.
 */
final class CacheFile implements AutoCloseable {
    static final String NAME = "chunks";
    static final long MAGIC = 0x3145484341434453L;
    static final int PAGE_BYTES = 4096;
    static final int WAYS = 8;
    static final int DATA_AT = 64;
    static final int SLOT_BYTES = FastCdc.MAX_CHUNK_BYTES + PAGE_BYTES;
    static final int MAX_SLOTS = 1 << 20;
    private static final long FIELD = (1 << 24) - 1;
    private static final long TAG = 0xffffL << 48;

    private final MappedMemory memory;
    private final int slots;

    CacheFile(NativeFile file, boolean writable) throws IOException {
        try (NativeBuffer header = new NativeBuffer(16)) {
            file.read(0, header.address(), 16);
            slots = header.buffer().getInt(8);
            if (header.buffer().getLong(0) != MAGIC || slots < WAYS || file.size() != slotAt(slots, slots)) {
                throw new IOException(file.path() + " is not a chunk cache of this version");
            }
            memory = file.map(writable);
        }
    }

    /** Returns the file offset of a slot. */
    static long slotAt(int slots, int slot) {
        return PAGE_BYTES + 2L * slots * Long.BYTES + (long) slot * SLOT_BYTES;
    }

    /** Returns the first of the {@link #WAYS} table entries that may list a chunk. */
    int bucket(ChunkId id) {
        return Math.floorMod(id.w2(), 2 * slots / WAYS) * WAYS;
    }

    long entry(int i) {
        return UnsafeApi.getLongVolatile(null, entryAddress(i));
    }

    void set(int i, ChunkId id, long generation, int slot) {
        UnsafeApi.putLongVolatile(null, entryAddress(i), (id.w3() & TAG) | ((generation & FIELD) << 24) | (slot + 1));
    }

    void clear(int i) {
        UnsafeApi.putLongVolatile(null, entryAddress(i), 0);
    }

    private long entryAddress(int i) {
        return memory.address() + PAGE_BYTES + (long) i * Long.BYTES;
    }

    /** Writes the id and the length at the start of a slot's content. */
    static void putSlotHeader(ByteBuffer slot, ChunkId id, int length) {
        slot.putLong(0, id.w0())
                .putLong(8, id.w1())
                .putLong(16, id.w2())
                .putLong(24, id.w3())
                .putInt(32, length);
    }

    /** Copies a part of a chunk. On a miss, returns false and may have written bytes of another chunk. */
    boolean copy(ChunkId id, int from, long address, int length) {
        int first = bucket(id);
        for (int i = first; i < first + WAYS; i++) {
            long entry = entry(i);
            long slot = memory.address() + slotAt(slots, (int) (entry & FIELD) - 1);
            if (entry != 0 && ((entry ^ id.w3()) & TAG) == 0 && holds(slot, id, from + length)) {
                NativeBuffer.copy(slot + DATA_AT + from, address, length);
                VarHandle.acquireFence();
                return entry(i) == entry;
            }
        }
        return false;
    }

    private static boolean holds(long slot, ChunkId id, int end) {
        return UnsafeApi.getLong(slot) == id.w0()
                && UnsafeApi.getLong(slot + 8) == id.w1()
                && UnsafeApi.getLong(slot + 16) == id.w2()
                && UnsafeApi.getLong(slot + 24) == id.w3()
                && end <= UnsafeApi.getInt(slot + 32);
    }

    boolean isAbandoned() {
        return UnsafeApi.getLongVolatile(null, memory.address()) != MAGIC;
    }

    /** Frees the memory of all slots, even though workers still map the file. */
    void abandon(NativeFile file) throws IOException {
        IntStream.range(0, 2 * slots).forEach(this::clear);
        file.punchHole(slotAt(slots, 0), (long) slots * SLOT_BYTES);
        UnsafeApi.putLongVolatile(null, memory.address(), 0);
    }

    @Override
    public void close() {
        memory.close();
    }
}
