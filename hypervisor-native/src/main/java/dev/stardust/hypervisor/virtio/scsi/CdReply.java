package dev.stardust.hypervisor.virtio.scsi;

import java.nio.ByteOrder;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * A reusable buffer for the big-endian response to a SCSI command. The response is truncated to the length that the
 * command requested.
 */
final class CdReply {
    /** Larger than the longest response, which is the list of all features. */
    private static final int CAPACITY = 256;

    private final UnsafeBuffer bytes = new UnsafeBuffer(new byte[CAPACITY]);
    private int length;

    void clear() {
        length = 0;
    }

    CdReply u8(int value) {
        bytes.putByte(length, (byte) value);
        length++;
        return this;
    }

    CdReply u16(int value) {
        return u8(value >> 8).u8(value);
    }

    CdReply u32(long value) {
        bytes.putInt(length, (int) value, ByteOrder.BIG_ENDIAN);
        length += Integer.BYTES;
        return this;
    }

    CdReply all(byte[] values) {
        return all(values, 0);
    }

    /** Appends all values except the first {@code skip}. */
    CdReply all(byte[] values, int skip) {
        bytes.putBytes(length, values, skip, values.length - skip);
        length += values.length - skip;
        return this;
    }

    CdReply sense(int sense) {
        Sense.put(bytes, length, sense);
        length += Sense.SIZE;
        return this;
    }

    /** Sets the leading length field, of 1, 2 or 4 bytes, to the number of bytes that follow it. */
    CdReply lengthAtStart(int fieldBytes) {
        int following = length - fieldBytes;
        switch (fieldBytes) {
            case 1 -> bytes.putByte(0, (byte) following);
            case 2 -> bytes.putShort(0, (short) following, ByteOrder.BIG_ENDIAN);
            default -> bytes.putInt(0, following, ByteOrder.BIG_ENDIAN);
        }
        return this;
    }

    /** Truncates the response to the command's allocation length, and returns {@link Sense#NONE}. */
    int cutTo(long allocationLength) {
        length = (int) Math.min(length, allocationLength);
        return Sense.NONE;
    }

    int length() {
        return length;
    }

    DirectBuffer bytes() {
        return bytes;
    }
}
