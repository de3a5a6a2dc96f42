package dev.stardust.hypervisor.boot;

import static dev.stardust.hypervisor.boot.MultibootImage.check;

import java.nio.ByteBuffer;
import java.util.List;

/**
 * The load addresses in a Multiboot header, which allow loading a kernel that is not an ELF file. Both Multiboot
 * versions use the same four guest-physical addresses.
 *
 * @param header the address of the header
 * @param load the address of the first loaded byte, which has the same distance from the header in the file and in
 *     memory; all ones means the start of the file
 * @param loadEnd the end of the data from the file; 0 means the end of the file
 * @param bssEnd the end of the area to zero; 0 means none
 */
record MultibootAddresses(long header, long load, long loadEnd, long bssEnd) {
    private static final long FROM_FILE_START = 0xffff_ffffL;

    /** Reads the addresses from a header. */
    static MultibootAddresses read(ByteBuffer in, int at) {
        return new MultibootAddresses(word(in, at), word(in, at + 4), word(in, at + 8), word(in, at + 12));
    }

    static long word(ByteBuffer in, int at) {
        return Integer.toUnsignedLong(in.getInt(at));
    }

    /**
     * Returns the image that these addresses describe.
     *
     * @param headerOffset the header's offset in the file
     * @throws BootException if the range is outside the file or does not contain the entry point
     */
    MultibootImage image(BootFile file, long headerOffset, long entry) {
        long address = load == FROM_FILE_START ? header - headerOffset : load;
        long offset = headerOffset - (header - address);
        check(
                offset >= 0 && offset <= headerOffset,
                file,
                "has a Multiboot header with an invalid load address: loading would start before the file"
                        + " or after the header");
        long fileBytes = loadEnd == 0 ? file.sizeBytes() - offset : loadEnd - address;
        long memoryBytes = bssEnd == 0 ? fileBytes : bssEnd - address;
        return new MultibootImage(
                file, List.of(new MultibootImage.Piece(address, offset, fileBytes, memoryBytes)), entry);
    }
}
