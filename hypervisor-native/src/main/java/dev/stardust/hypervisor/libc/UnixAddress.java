package dev.stardust.hypervisor.libc;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;

/**
 * A Unix socket address ({@code struct sockaddr_un}, see unix(7)). The path can have a numeric suffix that is changed
 * without allocating.
 *
 * <pre>
 *  0        2                                         110
 *  +--------+------------------------------------------+
 *  | family | path, its number, NUL                    |
 *  +--------+------------------------------------------+
 * </pre>
 */
public final class UnixAddress {
    /** The maximum path length in bytes, excluding the NUL. */
    public static final int MAX_PATH_BYTES = 107;

    static final int AF_UNIX = 1;

    private static final int PATH_OFFSET = 2;
    private static final int SIZE = PATH_OFFSET + MAX_PATH_BYTES + 1;
    private static final int MAX_DIGITS = 10;
    private static final int RADIX = 10;

    private final ByteBuffer bytes = ByteBuffer.allocateDirect(SIZE).order(ByteOrder.nativeOrder());
    private final long address = Libc.address(bytes);
    private final int prefixEnd;
    private int end;

    private UnixAddress(String path, int roomBytes) {
        byte[] text = path.getBytes(StandardCharsets.UTF_8);
        if (text.length == 0 || text.length > MAX_PATH_BYTES - roomBytes) {
            throw new IllegalArgumentException(
                    "the socket path " + path + " has " + text.length + " bytes, but must have 1 to "
                            + (MAX_PATH_BYTES - roomBytes) + ". Use a directory with a shorter path");
        }
        bytes.putShort(0, (short) AF_UNIX);
        bytes.put(PATH_OFFSET, text);
        prefixEnd = PATH_OFFSET + text.length;
        end = prefixEnd;
    }

    /**
     * The address of one socket.
     *
     * @throws IllegalArgumentException if the path is too long
     */
    public static UnixAddress of(String path) {
        return new UnixAddress(path, 0);
    }

    /**
     * Returns an address whose path takes a numeric suffix, initially absent.
     *
     * @throws IllegalArgumentException if the path with the longest suffix is too long
     */
    public static UnixAddress numbered(String prefix) {
        return new UnixAddress(prefix, MAX_DIGITS);
    }

    /** Sets the suffix to an unsigned 32-bit number. Does not allocate. */
    public void setNumber(int number) {
        long left = Integer.toUnsignedLong(number);
        int digits = 1;
        for (long rest = left / RADIX; rest > 0; rest /= RADIX) {
            digits++;
        }
        end = prefixEnd + digits;
        for (int at = end - 1; at >= prefixEnd; at--) {
            bytes.put(at, (byte) ('0' + left % RADIX));
            left /= RADIX;
        }
        bytes.put(end, (byte) 0);
    }

    /** Returns the structure's native address, valid while this object is reachable. */
    long address() {
        return address;
    }

    /** Returns the structure's length in bytes, including the NUL. */
    int length() {
        return end + 1;
    }

    @Override
    public String toString() {
        byte[] path = new byte[end - PATH_OFFSET];
        bytes.get(PATH_OFFSET, path);
        return new String(path, StandardCharsets.UTF_8);
    }
}
