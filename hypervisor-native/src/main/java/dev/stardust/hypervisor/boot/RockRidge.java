package dev.stardust.hypervisor.boot;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;

/**
 * Parses the Rock Ridge extensions in an ISO directory record (IEEE P1281 SUSP 1.12 and P1282 RRIP 1.12). NM fields
 * hold the file name, an SL field marks a symbolic link, and a CE field points to a continuation area.
 */
final class RockRidge {
    /** The result for a record without Rock Ridge fields. */
    static final Fields NO_FIELDS = new Fields(null, false);

    private static final int NAME = 'N' << 8 | 'M';
    private static final int LINK = 'S' << 8 | 'L';
    private static final int CONTINUATION = 'C' << 8 | 'E';
    private static final int TERMINATOR = 'S' << 8 | 'T';
    private static final int SHARING = 'S' << 8 | 'P';
    private static final int SHARING_CHECK = 0xbeef;
    private static final int SHARING_BYTES = 7;
    private static final int CONTINUATION_BYTES = 28;
    private static final int HEAD_BYTES = 4;

    private static final int NAME_OF_SELF_OR_PARENT = 6;
    private static final int MAX_AREAS = 8;
    private static final int MAX_NAME_BYTES = 255;

    private final IsoImage image;
    private final int skipBytes;

    /**
     * The Rock Ridge attributes of one directory record.
     *
     * @param name the file name, or null if there is none
     * @param link whether the file is a symbolic link
     */
    record Fields(String name, boolean link) {}

    private RockRidge(IsoImage image, int skipBytes) {
        this.image = image;
        this.skipBytes = skipBytes;
    }

    /**
     * Detects Rock Ridge from the system use area of the root's own record. Returns null if the image does not use it.
     */
    static RockRidge of(IsoImage image, ByteBuffer systemUse) {
        boolean present = systemUse.capacity() >= SHARING_BYTES
                && signature(systemUse, 0) == SHARING
                && signature(systemUse, HEAD_BYTES) == SHARING_CHECK;
        return present ? new RockRidge(image, Byte.toUnsignedInt(systemUse.get(SHARING_BYTES - 1))) : null;
    }

    private static int signature(ByteBuffer in, int at) {
        return Byte.toUnsignedInt(in.get(at)) << 8 | Byte.toUnsignedInt(in.get(at + 1));
    }

    /** Reads a record's system use area and its continuation areas. */
    Fields read(ByteBuffer systemUse) {
        int skip = Math.min(skipBytes, systemUse.capacity());
        ByteBuffer area = systemUse.slice(skip, systemUse.capacity() - skip).order(ByteOrder.LITTLE_ENDIAN);
        Collected found = new Collected();
        for (int areas = 0; area != null; areas++) {
            image.check(
                    areas < MAX_AREAS,
                    "has a damaged directory record with more than " + MAX_AREAS + " areas of Rock Ridge data");
            area = readArea(area, found);
        }
        return new Fields(found.named ? found.name.toString(StandardCharsets.UTF_8) : null, found.link);
    }

    private static final class Collected {
        private final ByteArrayOutputStream name = new ByteArrayOutputStream();
        private boolean named;
        private boolean link;
    }

    /** Reads all fields of an area. Returns the continuation area, or null. */
    private ByteBuffer readArea(ByteBuffer area, Collected found) {
        ByteBuffer next = null;
        int at = 0;
        while (area.capacity() - at >= HEAD_BYTES) {
            int length = Byte.toUnsignedInt(area.get(at + 2));
            int signature = signature(area, at);
            if (length < HEAD_BYTES || length > area.capacity() - at || signature == TERMINATOR) {
                break;
            }
            if (signature == NAME && length > HEAD_BYTES && (area.get(at + HEAD_BYTES) & NAME_OF_SELF_OR_PARENT) == 0) {
                found.named = true;
                for (int i = at + HEAD_BYTES + 1; i < at + length; i++) {
                    found.name.write(area.get(i));
                }
                image.check(
                        found.name.size() <= MAX_NAME_BYTES,
                        "has a file name of more than " + MAX_NAME_BYTES + " bytes");
            } else if (signature == LINK) {
                found.link = true;
            } else if (signature == CONTINUATION && length >= CONTINUATION_BYTES) {
                next = continuation(area, at);
            }
            at += length;
        }
        return next;
    }

    private ByteBuffer continuation(ByteBuffer area, int at) {
        long block = Integer.toUnsignedLong(area.getInt(at + 4));
        long offset = Integer.toUnsignedLong(area.getInt(at + 12));
        int bytes = area.getInt(at + 20);
        image.check(
                bytes >= 0 && bytes <= IsoImage.SECTOR_BYTES,
                "has a damaged directory record: its Rock Ridge continuation area has an invalid size of " + bytes
                        + " bytes");
        return image.bytes(block * IsoImage.SECTOR_BYTES + offset, bytes);
    }
}
