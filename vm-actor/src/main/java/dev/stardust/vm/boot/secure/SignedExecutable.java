package dev.stardust.vm.boot.secure;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/** Locates the Authenticode signatures of a 64-bit PE file and the bytes that they cover. Every offset is validated. */
public final class SignedExecutable {
    private static final int DOS_MAGIC = 0x5a4d;
    private static final int PE_POINTER = 0x3c;
    private static final int PE_MAGIC = 0x4550;
    private static final int PE32_PLUS = 0x20b;

    // Offsets from the PE magic number.
    private static final int OPTIONAL_HEADER = 24;
    private static final int CHECKSUM = OPTIONAL_HEADER + 64;
    private static final int TABLE_POINTER = OPTIONAL_HEADER + 144;
    private static final int HEADER_END = TABLE_POINTER + 8;

    private static final int ENTRY_TYPE = 6;
    private static final int ENTRY_HEADER_BYTES = 8;
    private static final int ENTRY_ALIGNMENT = 8;
    private static final int SIGNED_DATA = 2;
    private static final int MAX_TABLE_BYTES = 64 << 10;

    private final byte[] bytes;
    private final int header;
    private final int table;

    private SignedExecutable(byte[] bytes, int header, int table) {
        this.bytes = bytes;
        this.header = header;
        this.table = table;
    }

    /** Returns whether a file has a signature table. The signatures may be invalid. */
    public static boolean isSigned(byte[] bytes) {
        return of(bytes).isPresent();
    }

    /** Returns empty unless the bytes are a PE file that ends with its signature table. */
    static Optional<SignedExecutable> of(byte[] bytes) {
        ByteBuffer file = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        if (bytes.length < HEADER_END || file.getShort(0) != DOS_MAGIC) {
            return Optional.empty();
        }
        int header = file.getInt(PE_POINTER);
        if (header < 0
                || header > bytes.length - HEADER_END
                || file.getInt(header) != PE_MAGIC
                || file.getShort(header + OPTIONAL_HEADER) != PE32_PLUS) {
            return Optional.empty();
        }
        int table = file.getInt(header + TABLE_POINTER);
        int size = file.getInt(header + TABLE_POINTER + Integer.BYTES);
        return size > 0 && size <= MAX_TABLE_BYTES && table >= header + HEADER_END && table == bytes.length - size
                ? Optional.of(new SignedExecutable(bytes, header, table))
                : Optional.empty();
    }

    /** Returns the PKCS #7 structures in the signature table, up to the first damaged entry. */
    List<byte[]> signatures() {
        ByteBuffer file = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        List<byte[]> found = new ArrayList<>();
        for (int at = table; at < bytes.length - ENTRY_HEADER_BYTES; ) {
            int length = file.getInt(at);
            if (length <= ENTRY_HEADER_BYTES || length > bytes.length - at) {
                break;
            }
            if (file.getShort(at + ENTRY_TYPE) == SIGNED_DATA) {
                found.add(Arrays.copyOfRange(bytes, at + ENTRY_HEADER_BYTES, at + length));
            }
            at += (length + ENTRY_ALIGNMENT - 1) & -ENTRY_ALIGNMENT;
        }
        return found;
    }

    /**
     * Hashes everything except the checksum, the table's pointer and the table. Firmware also skips gaps between
     * sections, but the Linux boot protocol ignores sections and would load such unsigned bytes. Kernels have no gaps.
     */
    byte[] digest(MessageDigest digest) {
        int afterChecksum = header + CHECKSUM + Integer.BYTES;
        digest.update(bytes, 0, header + CHECKSUM);
        digest.update(bytes, afterChecksum, header + TABLE_POINTER - afterChecksum);
        digest.update(bytes, header + HEADER_END, table - header - HEADER_END);
        return digest.digest();
    }

    /** Returns the file without its signature table, whose bytes anyone can change. */
    byte[] content() {
        return Arrays.copyOf(bytes, table);
    }
}
