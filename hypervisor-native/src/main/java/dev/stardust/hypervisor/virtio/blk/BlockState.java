package dev.stardust.hypervisor.virtio.blk;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;

/**
 * The saved state of a virtio block device. The format is in {@code docs/internals/formats-virtio.md}.
 *
 * @param sectors the disk size in sectors
 * @param writeBack whether the disk is in write-back cache mode
 * @param sharing null unless the driver uses the disk sharing extension
 */
record BlockState(long sectors, boolean writeBack, Sharing sharing) {
    private static final int PLAIN_VERSION = 2;
    private static final int SHARING_VERSION = 3;
    private static final int SIZE = 16;
    /** Version 1 had no version field and contained only the sector count. */
    private static final int SIZE_1 = 8;

    private static final int MAPPING_BYTES = 48;

    record Sharing(String identity, List<ChunkMappings.Mapping> mappings) {}

    BlockState(long sectors, boolean writeBack) {
        this(sectors, writeBack, null);
    }

    byte[] toBytes() {
        int extension =
                sharing == null ? 0 : DiskExtent.HASH_BYTES + sharing.mappings().size() * MAPPING_BYTES;
        ByteBuffer out = ByteBuffer.allocate(SIZE + extension)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(sharing == null ? PLAIN_VERSION : SHARING_VERSION)
                .putInt(writeBack ? 1 : 0)
                .putLong(sectors);
        if (sharing != null) {
            out.put(HexFormat.of().parseHex(sharing.identity()));
            for (ChunkMappings.Mapping mapping : sharing.mappings()) {
                DiskExtent chunk = mapping.chunk();
                out.putLong(chunk.offset()).putInt(chunk.length()).putInt(mapping.slot());
                out.put(HexFormat.of().parseHex(chunk.hash()));
            }
        }
        return out.array();
    }

    static BlockState parse(byte[] bytes) {
        ByteBuffer in = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        if (bytes.length == SIZE_1) {
            return new BlockState(in.getLong(), true);
        }
        require(bytes.length >= Integer.BYTES, "it has an invalid length of " + bytes.length + " bytes");
        int version = in.getInt();
        require(
                version == PLAIN_VERSION || version == SHARING_VERSION,
                "its version is " + version + ", but this Stardust release supports only versions 1 to "
                        + SHARING_VERSION);
        int tableBytes = bytes.length - SIZE - DiskExtent.HASH_BYTES;
        require(
                version == PLAIN_VERSION ? bytes.length == SIZE : tableBytes >= 0 && tableBytes % MAPPING_BYTES == 0,
                "it has an invalid length of " + bytes.length + " bytes");
        int writeBack = in.getInt();
        require(writeBack == 0 || writeBack == 1, "its cache mode is " + writeBack + ", but must be 0 or 1");
        long sectors = in.getLong();
        return new BlockState(sectors, writeBack == 1, version == PLAIN_VERSION ? null : parseSharing(in, sectors));
    }

    private static Sharing parseSharing(ByteBuffer in, long sectors) {
        String identity = DiskExtent.readHash(in);
        List<ChunkMappings.Mapping> mappings = new ArrayList<>();
        while (in.hasRemaining()) {
            long offset = in.getLong();
            int length = in.getInt();
            int slot = in.getInt();
            require(length > 0 && length <= DiskExtent.MAX_CHUNK_BYTES, "a mapped chunk has " + length + " bytes");
            require(
                    offset >= 0 && offset <= sectors * BlockDevice.SECTOR_SIZE - length,
                    "a mapped chunk is outside the disk");
            require(slot >= 0 && slot < ChunkWindow.SLOTS, "a mapped chunk is outside the window");
            mappings.add(new ChunkMappings.Mapping(
                    slot, new DiskExtent(DiskExtent.Kind.SHARED, offset, length, DiskExtent.readHash(in))));
        }
        return new Sharing(identity, mappings);
    }

    private static void require(boolean condition, String otherwise) {
        if (!condition) {
            throw new IllegalArgumentException("the saved state of a disk cannot be read: " + otherwise);
        }
    }
}
