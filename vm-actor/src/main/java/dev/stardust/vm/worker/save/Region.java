package dev.stardust.vm.worker.save;

import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/**
 * An entry of the region table: a file in the guest's persistent directory, or an address range that a program marked.
 *
 * @param name the file's path in the directory, or the name of the program
 * @param address the range's address in the program; 0 for a file
 * @param mode the permission bits
 * @param modifiedMs the time of the last change, by the guest's clock
 */
public record Region(String name, long address, long sizeBytes, int mode, long uid, long gid, long modifiedMs) {
    private static final int MAX_NAME_BYTES = 128;
    private static final int PERMISSION_BITS = 07777;

    /** Parses the rest of a buffer. Throws {@link IllegalArgumentException} or {@link BufferUnderflowException} if it is malformed. */
    public static List<Region> readAll(ByteBuffer in) {
        List<Region> all = new ArrayList<>();
        while (in.hasRemaining()) {
            long address = in.getLong();
            long size = in.getLong();
            long modified = in.getLong();
            int mode = in.getInt();
            long uid = Integer.toUnsignedLong(in.getInt());
            long gid = Integer.toUnsignedLong(in.getInt());
            int length = in.getInt();
            if (length < 1 || length > MAX_NAME_BYTES || (address | size | (address + size)) < 0) {
                throw new IllegalArgumentException("invalid region");
            }
            byte[] name = new byte[length];
            in.get(name);
            // The replacement character would make the name longer.
            String text = new String(name, StandardCharsets.UTF_8).replace('\uFFFD', '?');
            all.add(new Region(text, address, size, mode & PERMISSION_BITS, uid, gid, modified));
        }
        return all;
    }

    public void write(ByteBuffer out) {
        byte[] bytes = name.getBytes(StandardCharsets.UTF_8);
        out.putLong(address).putLong(sizeBytes).putLong(modifiedMs);
        out.putInt(mode)
                .putInt((int) uid)
                .putInt((int) gid)
                .putInt(bytes.length)
                .put(bytes);
    }

    long end() {
        return address + sizeBytes;
    }

    boolean sameProgram(Region other) {
        return name.equals(other.name) && uid == other.uid;
    }

    Region spanning(long from, long to, long modified) {
        return new Region(name, from, to - from, mode, uid, gid, modified);
    }

    /** Returns the name that users see. */
    public String label() {
        return address == 0 ? name : name + "@0x" + Long.toHexString(address);
    }
}
