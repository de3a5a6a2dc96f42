package dev.stardust.chunk.chunk;

import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.agrona.BufferUtil;
import org.agrona.UnsafeApi;

/**
 * A zeroed, page-aligned block of native memory, plus static operations on raw addresses. The memory is freed when the
 * object becomes unreachable. Compiled code drops a local variable after its last use, even while a native call still
 * uses the address, so declare a local buffer in a try-with-resources statement.
 */
public final class NativeBuffer implements AutoCloseable {
    private static final int PAGE = 4096;
    private final ByteBuffer buffer;
    private final long address;

    /** Allocates {@code capacity} bytes. */
    public NativeBuffer(int capacity) {
        buffer = BufferUtil.allocateDirectAligned(capacity, PAGE).order(ByteOrder.LITTLE_ENDIAN);
        address = BufferUtil.address(buffer);
    }

    /**
     * Returns the memory as a little-endian buffer. Position and limit span all of it unless a caller has moved them.
     */
    public ByteBuffer buffer() {
        return buffer;
    }

    /** Returns the start address. */
    public long address() {
        return address;
    }

    /** Returns the size in bytes. */
    public int capacity() {
        return buffer.capacity();
    }

    /** Keeps the memory allocated up to this point. It frees nothing, so the buffer stays usable. */
    @Override
    @SuppressWarnings("ReachabilityFenceUsage") // A try-with-resources statement is the finally block.
    public void close() {
        Reference.reachabilityFence(this);
    }

    /** The native address of a direct buffer's current position. The caller keeps the buffer reachable. */
    public static long addressOf(ByteBuffer direct) {
        if (!direct.isDirect()) {
            throw new IllegalArgumentException("not a direct buffer");
        }
        return BufferUtil.address(direct) + direct.position();
    }

    /** Copies a buffer's remaining bytes to a native address, without moving its position. */
    public static void copyFrom(ByteBuffer source, long address) {
        int length = source.remaining();
        if (source.isDirect()) {
            try {
                UnsafeApi.copyMemory(addressOf(source), address, length);
            } finally {
                Reference.reachabilityFence(source);
            }
        } else {
            long offset = BufferUtil.ARRAY_BASE_OFFSET + BufferUtil.arrayOffset(source) + source.position();
            UnsafeApi.copyMemory(BufferUtil.array(source), offset, null, address, length);
        }
    }

    /** Copies from a byte array to a native address. */
    public static void copy(byte[] source, int offset, long address, int length) {
        BufferUtil.boundsCheck(source, offset, length);
        UnsafeApi.copyMemory(source, BufferUtil.ARRAY_BASE_OFFSET + offset, null, address, length);
    }

    /** Copies from a native address to a byte array. */
    public static void copy(long address, byte[] target, int offset, int length) {
        BufferUtil.boundsCheck(target, offset, length);
        UnsafeApi.copyMemory(null, address, target, BufferUtil.ARRAY_BASE_OFFSET + offset, length);
    }

    /** Copies between native addresses that do not overlap. */
    public static void copy(long source, long target, long length) {
        UnsafeApi.copyMemory(source, target, length);
    }

    /** Zeroes native memory. */
    public static void zero(long address, long length) {
        UnsafeApi.setMemory(address, length, (byte) 0);
    }

    /** Whether {@code length} bytes are all zero. */
    public static boolean isZero(long address, int length) {
        long p = address;
        for (long end = address + (length & -64); p < end; p += 64) {
            long bits = UnsafeApi.getLong(p)
                    | UnsafeApi.getLong(p + 8)
                    | UnsafeApi.getLong(p + 16)
                    | UnsafeApi.getLong(p + 24)
                    | UnsafeApi.getLong(p + 32)
                    | UnsafeApi.getLong(p + 40)
                    | UnsafeApi.getLong(p + 48)
                    | UnsafeApi.getLong(p + 56);
            if (bits != 0) {
                return false;
            }
        }
        for (long end = address + length; p < end; p++) {
            if (UnsafeApi.getByte(p) != 0) {
                return false;
            }
        }
        return true;
    }

    static long getLongBigEndian(long address) {
        long value = UnsafeApi.getLong(address);
        return ByteOrder.nativeOrder() == ByteOrder.LITTLE_ENDIAN ? Long.reverseBytes(value) : value;
    }
}
