package dev.stardust.migration.disk;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.DirtyBlocks;
import dev.stardust.chunk.volume.DiskTransfer;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.memory.PageHasher;
import java.io.IOException;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** Reads a set of a disk's blocks in ascending runs, and hashes a run on demand. Not thread-safe. */
final class BlockBatch implements AutoCloseable {
    private static final int MAX_BLOCKS = 64;
    private static final int MAX_HOLE_BLOCKS = 1 << 16;
    private static final int DATA_BYTES = MAX_BLOCKS * DeltaVolume.BLOCK_BYTES;

    private final DiskTransfer disk;
    private final DirtyBlocks blocks;
    private final boolean findsHoles;
    private final MappedMemory memory = MappedMemory.anonymous(DATA_BYTES + MappedMemory.PAGE_SIZE);
    private final UnsafeBuffer hashes =
            new UnsafeBuffer(memory.address() + DATA_BYTES, MAX_BLOCKS * PageHasher.HASH_BYTES);
    private long first;
    private int count;
    private long runEnd;
    private boolean hole;
    private boolean hashed;

    /** @param findsHoles whether holes are reported instead of read */
    BlockBatch(DiskTransfer disk, DirtyBlocks blocks, boolean findsHoles) {
        this.findsHoles = findsHoles;
        this.disk = disk;
        this.blocks = blocks;
    }

    /** Reads the next run. Returns false if there is none. */
    boolean next() throws IOException {
        first = blocks.next(first + count);
        if (first == blocks.size()) {
            return false;
        }
        if (first >= runEnd) {
            runEnd = blocks.runEnd(first, blocks.size());
        }
        count = findsHoles ? disk.holes(first, (int) Math.min(MAX_HOLE_BLOCKS, runEnd - first)) : 0;
        hole = count > 0;
        if (!hole) {
            count = (int) Math.min(MAX_BLOCKS, runEnd - first);
            disk.read(first, count, memory.address());
        }
        hashed = false;
        return true;
    }

    /** Whether the run is a hole, which has neither data nor hashes. */
    boolean isHole() {
        return hole;
    }

    long first() {
        return first;
    }

    int count() {
        return count;
    }

    long address(int index) {
        return memory.address() + (long) index * DeltaVolume.BLOCK_BYTES;
    }

    /** Returns {@link PageHasher#HASH_BYTES} for each block of the run. */
    DirectBuffer hashes() {
        if (!hashed) {
            Blake3.hashPages(memory.address(), count, hashes.addressOffset());
            hashed = true;
        }
        return hashes;
    }

    @Override
    public void close() {
        memory.close();
    }
}
