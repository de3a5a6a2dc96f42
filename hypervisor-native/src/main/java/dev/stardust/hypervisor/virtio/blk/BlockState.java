package dev.stardust.hypervisor.virtio.blk;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * The saved state of a virtio block device. The format is in {@code docs/internals/formats-virtio.md}.
 *
 * @param sectors the disk size in sectors
 * @param writeBack whether the disk is in write-back cache mode
 */
record BlockState(long sectors, boolean writeBack) {
    private static final int VERSION = 2;
    private static final int SIZE = 16;
    /** Version 1 had no version field and contained only the sector count. */
    private static final int SIZE_1 = 8;

    byte[] toBytes() {
        return ByteBuffer.allocate(SIZE)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(VERSION)
                .putInt(writeBack ? 1 : 0)
                .putLong(sectors)
                .array();
    }

    static BlockState parse(byte[] bytes) {
        ByteBuffer in = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        if (bytes.length == SIZE_1) {
            return new BlockState(in.getLong(), true);
        }
        require(bytes.length >= Integer.BYTES, "it has an invalid length of " + bytes.length + " bytes");
        int version = in.getInt();
        require(
                version == VERSION,
                "its version is " + version + ", but this Stardust release supports only versions 1 and " + VERSION);
        require(bytes.length == SIZE, "it has an invalid length of " + bytes.length + " bytes");
        int writeBack = in.getInt();
        require(writeBack == 0 || writeBack == 1, "its cache mode is " + writeBack + ", but must be 0 or 1");
        return new BlockState(in.getLong(), writeBack == 1);
    }

    private static void require(boolean condition, String otherwise) {
        if (!condition) {
            throw new IllegalArgumentException("the saved state of a disk cannot be read: " + otherwise);
        }
    }
}
