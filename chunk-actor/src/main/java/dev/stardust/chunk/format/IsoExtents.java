package dev.stardust.chunk.format;

import static java.lang.Integer.toUnsignedLong;
import static java.nio.ByteOrder.LITTLE_ENDIAN;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.Set;

/**
 * Detects a truncated ISO 9660 image (ECMA-119). The volume size may include padding that was not written to the file, so an image
 * that is slightly too short is accepted if all its files are complete.
 */
final class IsoExtents {
    private static final int BLOCK_BYTES = 2048;
    private static final long FIRST_DESCRIPTOR = 16L * BLOCK_BYTES;
    private static final int MAX_DESCRIPTORS = 64;
    private static final int PRIMARY = 1;
    private static final int ROOT_RECORD_AT = 156;
    private static final int MIN_RECORD_BYTES = 34;
    private static final int DIRECTORY_FLAG = 2;

    /** The padding of mkisofs and xorriso, and the two run-out blocks of a CD. */
    private static final long MAX_PADDING_BYTES = 152L * BLOCK_BYTES;

    private IsoExtents() {}

    /** Fails if the file is a truncated ISO image; returns whether it is an ISO image. */
    static boolean check(ImageFile file) throws IOException {
        for (int i = 0; i < MAX_DESCRIPTORS; i++) {
            long offset = FIRST_DESCRIPTOR + (long) i * BLOCK_BYTES;
            if (!file.hasMagic(offset + 1, "CD001")) {
                break;
            }
            ByteBuffer descriptor = file.read(offset, BLOCK_BYTES, LITTLE_ENDIAN);
            if (descriptor.get(0) == PRIMARY) {
                file.require(offset, BLOCK_BYTES, "its ISO 9660 volume descriptor");
                checkVolume(file, descriptor);
                return true;
            }
        }
        return false;
    }

    private static void checkVolume(ImageFile file, ByteBuffer descriptor) throws IOException {
        long blockBytes = Short.toUnsignedLong(descriptor.getShort(128));
        long volumeBytes = toUnsignedLong(descriptor.getInt(80)) * blockBytes;
        if (volumeBytes <= file.size()) {
            return;
        }
        if (volumeBytes - file.size() > MAX_PADDING_BYTES) {
            file.require(0, volumeBytes, "its ISO 9660 volume");
        }
        Set<Long> seen = new HashSet<>();
        Deque<ByteBuffer> directories = new ArrayDeque<>();
        directories.add(descriptor.slice(ROOT_RECORD_AT, MIN_RECORD_BYTES).order(LITTLE_ENDIAN));
        while (!directories.isEmpty()) {
            ByteBuffer records = directories.poll();
            for (int at = 0; at + MIN_RECORD_BYTES <= records.limit(); ) {
                int recordBytes = Byte.toUnsignedInt(records.get(at));
                if (recordBytes == 0) {
                    at += BLOCK_BYTES - at % BLOCK_BYTES; // Records do not cross blocks.
                    continue;
                }
                long start = toUnsignedLong(records.getInt(at + 2)) * blockBytes;
                long length = toUnsignedLong(records.getInt(at + 10));
                if ((records.get(at + 25) & DIRECTORY_FLAG) != 0 && seen.add(start)) {
                    directories.add(file.table(start, length, LITTLE_ENDIAN, "a directory of its ISO 9660 volume"));
                } else if (length > 0) {
                    file.require(start, length, "a file of its ISO 9660 volume");
                }
                at += recordBytes;
            }
        }
    }
}
