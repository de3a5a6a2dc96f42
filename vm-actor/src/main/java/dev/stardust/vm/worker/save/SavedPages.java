package dev.stardust.vm.worker.save;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.MemoryBlock;
import java.io.IOException;

/**
 * Knows which pages of a memory block differ from one save file. A dirty log only nominates pages. Their hashes decide,
 * because the log also has pages that were rewritten unchanged, and QEMU's log is gone when QEMU has exited.
 */
public final class SavedPages implements AutoCloseable {
    private static final int HASH_BYTES = 2 * Long.BYTES;
    private static final ChunkId ZERO_HASH = Blake3.hash(new byte[DirtyBitmap.PAGE_SIZE]);

    final MemoryBlock block;

    private final DirtyBitmap candidates;

    /** The pages that are not zero in the file. Only these have a hash. */
    private final DirtyBitmap present;

    private final MappedMemory hashes;

    /** Describes an empty file. */
    public SavedPages(MemoryBlock block) {
        this.block = block;
        candidates = DirtyBitmap.forBytes(block.sizeBytes());
        present = DirtyBitmap.forBytes(block.sizeBytes());
        hashes = MappedMemory.anonymous(present.pages() * HASH_BYTES);
    }

    /** Returns the pages that may differ. The caller adds to them, and {@link SaveWriter} removes them. */
    public DirtyBitmap candidates() {
        return candidates;
    }

    /** Nominates every page that holds data . */
    public void nominateAll() {
        block.addTouched(candidates);
    }

    /** Returns the size of the file's current pages. */
    public long liveBytes() {
        return present.cardinality() * DirtyBitmap.PAGE_SIZE;
    }

    static boolean isZero(long hash) {
        return ChunkId.get(hash).equals(ZERO_HASH);
    }

    /** Returns whether the file has the content with the hash at that address. */
    boolean matches(long page, long hash) {
        return present.get(page)
                ? Libc.C.memcmp(hashes.address() + page * HASH_BYTES, hash, HASH_BYTES) == 0
                : isZero(hash);
    }

    void setData(long page, long hash) {
        present.set(page);
        NativeBuffer.copy(hash, hashes.address() + page * HASH_BYTES, HASH_BYTES);
    }

    void setZero(long page) {
        present.clear(page);
    }

    /** Copies pages out of the memory. Unlike the mapping, the memory file allocates nothing for a hole. */
    void read(long firstPage, int count, long to) throws IOException {
        long bytes = (long) count * DirtyBitmap.PAGE_SIZE;
        check(Libc.C.pread(block.file(), to, bytes, firstPage * DirtyBitmap.PAGE_SIZE) == bytes);
    }

    void write(long firstPage, int count, long from) throws IOException {
        long bytes = (long) count * DirtyBitmap.PAGE_SIZE;
        check(Libc.C.pwrite(block.file(), from, bytes, firstPage * DirtyBitmap.PAGE_SIZE) == bytes);
    }

    private static void check(boolean copied) throws IOException {
        if (!copied) {
            throw new IOException("cannot access the persistent memory: " + Errno.text(Libc.errno()));
        }
    }

    @Override
    public void close() {
        hashes.close();
    }
}
