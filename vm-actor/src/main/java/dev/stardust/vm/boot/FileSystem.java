package dev.stardust.vm.boot;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.UUID;

/**
 * The type and UUID of a partition's file system, detected from its first blocks.
 *
 * @param type as for {@code mount -t}, for example ext4; empty if unknown
 * @param uuid as for {@code UUID=}; empty if unknown
 */
record FileSystem(String type, String uuid) {
    private static final FileSystem UNKNOWN = new FileSystem("", "");

    static final String LVM = "LVM";
    static final String FAT = "vfat";

    private static final int SECTOR_BYTES = 512;
    private static final int FAT_AT = 0x36;
    private static final int FAT32_AT = 0x52;
    private static final int XFS_UUID_AT = 32;
    private static final int BTRFS_UUID_AT = 0x1_0020;

    private static final int EXT_AT = 1024;
    private static final int EXT_BYTES = 1024;
    private static final int EXT_MAGIC_AT = 0x38;
    private static final int EXT_MAGIC = 0xef53;
    private static final int EXT_UUID_AT = 0x68;

    private static final int XFS_MAGIC = 0x4253_4658; // "XFSB"
    private static final long BTRFS_AT = 0x1_0040;
    private static final long BTRFS_MAGIC = 0x4d5f_5366_5248_425fL; // "_BHRfS_M"
    private static final long LVM_AT = 512;
    private static final long LVM_MAGIC = 0x454e_4f4c_4542_414cL; // "LABELONE"
    private static final long ISO_AT = 0x8001;
    private static final String ISO_MAGIC = "CD001";

    /** Detects the file system of a partition. */
    static FileSystem of(RawDisk disk, Partition in) throws IOException {
        if (in.sizeBytes() >= EXT_AT + EXT_BYTES) {
            ByteBuffer block = disk.read(in.startByte() + EXT_AT, EXT_BYTES);
            if (Short.toUnsignedInt(block.getShort(EXT_MAGIC_AT)) == EXT_MAGIC) {
                return new FileSystem("ext4", uuid(block, EXT_UUID_AT));
            }
        }
        if (in.sizeBytes() >= Integer.BYTES
                && disk.read(in.startByte(), Integer.BYTES).getInt(0) == XFS_MAGIC) {
            return new FileSystem("xfs", uuid(disk, in, XFS_UUID_AT));
        }
        if (hasLong(disk, in, BTRFS_AT, BTRFS_MAGIC)) {
            return new FileSystem("btrfs", uuid(disk, in, BTRFS_UUID_AT));
        }
        if (hasLong(disk, in, LVM_AT, LVM_MAGIC)) {
            return new FileSystem(LVM, "");
        }
        return isFat(disk, in) ? new FileSystem(FAT, "") : UNKNOWN;
    }

    private static boolean isFat(RawDisk disk, Partition in) throws IOException {
        if (in.sizeBytes() < SECTOR_BYTES) {
            return false;
        }
        String sector = new String(disk.read(in.startByte(), SECTOR_BYTES).array(), StandardCharsets.ISO_8859_1);
        return sector.startsWith("FAT32   ", FAT32_AT) || sector.startsWith("FAT1", FAT_AT);
    }

    private static String uuid(RawDisk disk, Partition in, int at) throws IOException {
        return in.sizeBytes() < at + 2 * Long.BYTES ? "" : uuid(disk.read(in.startByte() + at, 2 * Long.BYTES), 0);
    }

    private static String uuid(ByteBuffer bytes, int at) {
        long high = Long.reverseBytes(bytes.getLong(at));
        return new UUID(high, Long.reverseBytes(bytes.getLong(at + Long.BYTES))).toString();
    }

    private static boolean hasLong(RawDisk disk, Partition in, long at, long magic) throws IOException {
        return in.sizeBytes() >= at + Long.BYTES
                && disk.read(in.startByte() + at, Long.BYTES).getLong(0) == magic;
    }

    /** Whether a disk is an ISO 9660 image. Hybrid ISOs also have a partition table. */
    static boolean isCd(RawDisk disk) throws IOException {
        if (!disk.has(ISO_AT, ISO_MAGIC.length())) {
            return false;
        }
        return new String(disk.read(ISO_AT, ISO_MAGIC.length()).array(), StandardCharsets.US_ASCII).equals(ISO_MAGIC);
    }

    /** ext2, 3 or 4, all of which Linux mounts as ext4. */
    boolean isExt() {
        return type.equals("ext4");
    }
}
