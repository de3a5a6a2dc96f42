package dev.stardust.hypervisor.nbd;

import dev.stardust.hypervisor.libc.MappedMemory;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * An off-heap buffer for the data of one NBD request, or a piece of it, with space for the reply header in front. Pages
 * that were never used consume no host memory.
 */
final class Transfer implements AutoCloseable {
    /** The data capacity in bytes. Longer requests are served in pieces. */
    static final int DATA_BYTES = 2 << 20;

    /** The offset of the data. The reply header ends directly before it. */
    static final int DATA = MappedMemory.PAGE_SIZE;

    private final MappedMemory memory = MappedMemory.anonymous(DATA + DATA_BYTES);
    private final UnsafeBuffer buffer = new UnsafeBuffer(memory.address(), DATA + DATA_BYTES);

    /** Returns the whole buffer, including the header space. */
    UnsafeBuffer buffer() {
        return buffer;
    }

    /** Returns the native address of the byte at {@code index}. */
    long address(int index) {
        return memory.address() + index;
    }

    @Override
    public void close() {
        memory.close();
    }
}
