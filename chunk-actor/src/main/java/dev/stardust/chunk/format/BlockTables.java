package dev.stardust.chunk.format;

import static dev.stardust.chunk.format.ImageFile.SECTOR_BYTES;
import static java.lang.Integer.toUnsignedLong;
import static java.nio.ByteOrder.BIG_ENDIAN;
import static java.nio.ByteOrder.LITTLE_ENDIAN;

import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * Checks that a VMDK, VDI, VHD or VHDX file contains every table and block that it refers to. Only the part of a block that lies within
 * the virtual disk is required: some tools do not write the rest of the last block.
 */
final class BlockTables {
    private static final long VMDK_DIRECTORY_AT_END = -1;
    private static final int VMDK_ZERO_GRAINS = 1 << 2;
    private static final int VMDK_COMPRESSED = 1 << 16;
    private static final int VMDK_GRAIN_MARKER_BYTES = 12;
    private static final int VMDK_MAX_GRAIN_SECTORS = 1 << 21;

    /** This entry and the next higher one mark blocks that have no data. */
    private static final long VDI_DISCARDED = 0xffff_fffeL;

    private static final int VHD_FIXED = 2;
    private static final long VHD_UNALLOCATED = 0xffff_ffffL;
    private static final int VHD_DYNAMIC_HEADER_BYTES = 1024;

    private static final int VHDX_REGION_TABLE_AT = 192 << 10;
    private static final int VHDX_REGION_TABLE_BYTES = 64 << 10;
    private static final int VHDX_REGION_ENTRY_BYTES = 32;

    private BlockTables() {}

    /** Checks a sparse extent (VMware, Virtual Disk Format 5.0). */
    static void checkVmdk(ImageFile file) throws IOException {
        ByteBuffer header = file.read(0, SECTOR_BYTES, LITTLE_ENDIAN);
        if (header.getLong(56) == VMDK_DIRECTORY_AT_END) {
            long footer = file.size() - 2 * SECTOR_BYTES;
            if (footer <= 0 || !file.hasMagic(footer, "KDMV")) {
                throw file.truncated("the footer of a stream-optimized VMDK is missing");
            }
            header = file.read(footer, SECTOR_BYTES, LITTLE_ENDIAN);
        }
        int flags = header.getInt(8);
        long diskSectors = header.getLong(12);
        long grainSectors = header.getLong(20);
        long tableEntries = toUnsignedLong(header.getInt(44));
        if (diskSectors <= 0 || grainSectors <= 0 || grainSectors > VMDK_MAX_GRAIN_SECTORS || tableEntries == 0) {
            throw file.damaged("its VMDK header has invalid sizes");
        }
        long tableSectors = grainSectors * tableEntries;
        ByteBuffer directory = file.table(
                header.getLong(56) * SECTOR_BYTES,
                ((diskSectors - 1) / tableSectors + 1) * Integer.BYTES,
                LITTLE_ENDIAN,
                "its VMDK grain directory");
        long lastCompressed = 0;
        for (long start = 0; directory.hasRemaining(); start += tableSectors) {
            long offset = toUnsignedLong(directory.getInt()) * SECTOR_BYTES;
            ByteBuffer table = file.table(
                    offset, offset == 0 ? 0 : tableEntries * Integer.BYTES, LITTLE_ENDIAN, "a VMDK grain table");
            for (long at = start; table.hasRemaining() && at < diskSectors; at += grainSectors) {
                long sector = toUnsignedLong(table.getInt());
                if (sector == 0 || (sector == 1 && (flags & VMDK_ZERO_GRAINS) != 0)) {
                    continue;
                }
                if ((flags & VMDK_COMPRESSED) != 0) {
                    lastCompressed = Math.max(lastCompressed, sector * SECTOR_BYTES);
                } else {
                    long used = Math.min(grainSectors, diskSectors - at);
                    file.require(sector * SECTOR_BYTES, used * SECTOR_BYTES, "a VMDK grain");
                }
            }
        }
        if (lastCompressed != 0) {
            ByteBuffer marker = file.read(lastCompressed, VMDK_GRAIN_MARKER_BYTES, LITTLE_ENDIAN);
            file.require(
                    lastCompressed,
                    VMDK_GRAIN_MARKER_BYTES + toUnsignedLong(marker.getInt(Long.BYTES)),
                    "a compressed VMDK grain");
        }
    }

    static void checkVdi(ImageFile file) throws IOException {
        ByteBuffer header = file.read(0, SECTOR_BYTES, LITTLE_ENDIAN);
        long dataOffset = toUnsignedLong(header.getInt(0x158));
        long diskBytes = header.getLong(0x170);
        long blockBytes = toUnsignedLong(header.getInt(0x178));
        ByteBuffer map = file.table(
                toUnsignedLong(header.getInt(0x154)),
                toUnsignedLong(header.getInt(0x180)) * Integer.BYTES,
                LITTLE_ENDIAN,
                "its VDI block map");
        for (long at = 0; map.hasRemaining() && at < diskBytes; at += blockBytes) {
            long block = toUnsignedLong(map.getInt());
            if (block < VDI_DISCARDED) {
                file.require(dataOffset + block * blockBytes, Math.min(blockBytes, diskBytes - at), "a VDI block");
            }
        }
    }

    /** Checks a VHD whose footer, or the copy of it that a dynamic disk starts with, is at {@code footerOffset}. */
    static void checkVhd(ImageFile file, long footerOffset) throws IOException {
        ByteBuffer footer = file.read(footerOffset, SECTOR_BYTES, BIG_ENDIAN);
        long diskBytes = footer.getLong(48);
        if (footer.getInt(60) == VHD_FIXED) {
            file.require(0, diskBytes + SECTOR_BYTES, "the fixed VHD");
            return;
        }
        ByteBuffer header = file.table(footer.getLong(16), VHD_DYNAMIC_HEADER_BYTES, BIG_ENDIAN, "its VHD header");
        long blockBytes = toUnsignedLong(header.getInt(32));
        long bitmapBytes = (blockBytes / SECTOR_BYTES / Byte.SIZE + SECTOR_BYTES - 1) / SECTOR_BYTES * SECTOR_BYTES;
        ByteBuffer table = file.table(
                header.getLong(16),
                toUnsignedLong(header.getInt(28)) * Integer.BYTES,
                BIG_ENDIAN,
                "its VHD block table");
        for (long at = 0; table.hasRemaining() && at < diskBytes; at += blockBytes) {
            long sector = toUnsignedLong(table.getInt());
            if (sector != VHD_UNALLOCATED) {
                file.require(sector * SECTOR_BYTES + bitmapBytes, Math.min(blockBytes, diskBytes - at), "a VHD block");
            }
        }
    }

    /** qemu-img checks the blocks of a VHDX itself, in whole sectors, but reads a missing block table as an empty one. */
    static void checkVhdx(ImageFile file) throws IOException {
        ByteBuffer regions =
                file.table(VHDX_REGION_TABLE_AT, VHDX_REGION_TABLE_BYTES, LITTLE_ENDIAN, "its VHDX region table");
        long count = toUnsignedLong(regions.getInt(8));
        for (int i = 0; i < count && i < VHDX_REGION_TABLE_BYTES / VHDX_REGION_ENTRY_BYTES - 1; i++) {
            int entry = 16 + i * VHDX_REGION_ENTRY_BYTES;
            file.require(regions.getLong(entry + 16), toUnsignedLong(regions.getInt(entry + 24)), "a VHDX region");
        }
        if (file.size() % SECTOR_BYTES != 0) {
            throw file.truncated("a VHDX consists of whole sectors");
        }
    }
}
