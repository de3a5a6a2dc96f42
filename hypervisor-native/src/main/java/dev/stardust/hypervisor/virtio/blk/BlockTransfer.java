package dev.stardust.hypervisor.virtio.blk;

import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.virtio.DescriptorChain;
import java.io.IOException;

/**
 * Transfers data directly between a disk backend and a request's buffers in guest RAM, without copying or allocating.
 */
public final class BlockTransfer {
    /** The maximum number of bytes per backend call. */
    static final int PIECE_BYTES = 1 << 20;

    private BlockTransfer() {}

    /**
     * Reads from a disk into the writable buffers of a descriptor chain, which must be large enough.
     *
     * @param skip the number of writable bytes to skip
     */
    public static void read(BlockBackend disk, long offset, DescriptorChain into, long skip, long length)
            throws IOException {
        long at = offset;
        long end = offset + length;
        long left = skip;
        for (int i = into.readableCount(); i < into.count() && at < end; i++) {
            long skipped = Math.min(left, into.length(i));
            long part = Math.min(into.length(i) - skipped, end - at);
            readBuffer(disk, at, into.memory(), into.address(i) + skipped, part);
            left -= skipped;
            at += part;
        }
    }

    private static void readBuffer(BlockBackend disk, long offset, GuestMemory memory, long guestAddress, long length)
            throws IOException {
        long address = memory.checkedAddress(guestAddress, length);
        try {
            for (long done = 0; done < length; done += PIECE_BYTES) {
                disk.read(offset + done, address + done, (int) Math.min(PIECE_BYTES, length - done));
            }
        } finally {
            // A failed read may still have written part of the buffer.
            memory.markDirty(guestAddress, length);
        }
    }

    /**
     * Writes the readable buffers of a descriptor chain to a disk.
     *
     * @param skip the number of readable bytes to skip
     */
    static void write(BlockBackend disk, long offset, DescriptorChain from, long skip) throws IOException {
        long at = offset;
        long left = skip;
        for (int i = 0; i < from.readableCount(); i++) {
            long skipped = Math.min(left, from.length(i));
            long part = from.length(i) - skipped;
            writeBuffer(disk, at, from.memory().readableAddress(from.address(i) + skipped, part), part);
            left -= skipped;
            at += part;
        }
    }

    private static void writeBuffer(BlockBackend disk, long offset, long address, long length) throws IOException {
        for (long done = 0; done < length; done += PIECE_BYTES) {
            disk.write(offset + done, address + done, (int) Math.min(PIECE_BYTES, length - done));
        }
    }
}
