package dev.stardust.hypervisor.memory;

/**
 * Records which blocks of the virtio-mem regions the guest has plugged. Devices can access only those. Ranges are
 * guest-physical and must lie within {@link #region}. Thread-safe.
 */
public final class PluggedBlocks {
    public static final long BLOCK_BYTES = 2 << 20;

    private final MemoryRegion region;
    private final DirtyBitmap blocks;

    PluggedBlocks(MemoryRegion region) {
        this.region = region;
        blocks = new DirtyBitmap(block(region.end() - 1) + 1);
    }

    /** Returns the range that holds the regions of all NUMA nodes. */
    public MemoryRegion region() {
        return region;
    }

    private long block(long guestAddress) {
        return (guestAddress - region.guestAddress()) / BLOCK_BYTES;
    }

    /** Returns how many bytes of a range are plugged. */
    public long bytesIn(long guestAddress, long bytes) {
        long end = guestAddress + bytes;
        long sum = 0;
        for (long at = guestAddress; at < end; ) {
            long block = block(at);
            long next = Math.min(end, region.guestAddress() + (block + 1) * BLOCK_BYTES);
            sum += blocks.get(block) ? next - at : 0;
            at = next;
        }
        return sum;
    }

    /** Changes the state of a range of whole blocks. */
    public void set(long guestAddress, long bytes, boolean plugged) {
        for (long block = block(guestAddress); block < block(guestAddress + bytes); block++) {
            if (plugged) {
                blocks.set(block);
            } else {
                blocks.clear(block);
            }
        }
    }
}
