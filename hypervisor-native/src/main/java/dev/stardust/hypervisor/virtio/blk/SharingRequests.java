package dev.stardust.hypervisor.virtio.blk;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;

/**
 * Validates and executes the requests of the disk sharing extension, whether they come from a virtqueue or from the
 * guest command. {@code docs/reference/disk-sharing.md} has the layouts.
 */
public final class SharingRequests {
    public static final int MAX_REQUEST_BYTES =
            BlockRequest.HEADER_SIZE + BlockConfig.MAX_RANGES * BlockRequest.RANGE_SIZE;
    public static final int MAX_RESPONSE_BYTES = 128 * DiskExtent.RECORD_BYTES;

    static final int T_MAP_SHARED = 0x5300;
    static final int T_UNMAP_SHARED = 0x5301;
    static final int T_QUERY_DEDUP = 0x5302;
    static final int T_PREFETCH = 0x5303;

    static final int S_NO_SUCH_CHUNK = 0x53;
    static final int S_NO_WINDOW = 0x54;
    static final int S_MAPPED = 0x55;

    static final int MAP_RESPONSE_BYTES = 16;

    /** Places chunks in a guest's address space. */
    public interface Mapper {
        long NO_ADDRESS = -1;

        /** Returns the address of the chunk's first byte, or {@link #NO_ADDRESS}. */
        long map(DiskExtent chunk) throws IOException;

        /** Loads the first part of a range if the guest reads it from a window. Returns where the rest starts. */
        default long prefetch(long from, long to) throws IOException {
            return from;
        }

        /** Removes the mapping of the chunk with this hash that contains a byte of the disk. Returns false if there is none. */
        default boolean unmap(long offset, String hash) {
            return false;
        }
    }

    private final BlockBackend disk;
    private final Mapper mapper;

    /** @param disk has {@linkplain BlockBackend#content content} */
    public SharingRequests(BlockBackend disk, Mapper mapper) {
        this.disk = disk;
        this.mapper = mapper;
    }

    /** Executes a request, which may consist of any bytes. Appends to {@code response}, and returns the status. */
    public int execute(ByteBuffer request, ByteBuffer response) throws IOException {
        if (request.remaining() < BlockRequest.HEADER_SIZE || request.remaining() > MAX_REQUEST_BYTES) {
            return BlockRequest.S_IOERR;
        }
        request.order(ByteOrder.LITTLE_ENDIAN);
        response.order(ByteOrder.LITTLE_ENDIAN);
        int type = request.getInt();
        int inSector = request.getInt();
        long sector = request.getLong();
        if (inSector < 0 || inSector >= BlockDevice.SECTOR_SIZE || !contains(sector, 1)) {
            return BlockRequest.S_IOERR;
        }
        long offset = sector * BlockDevice.SECTOR_SIZE + inSector;
        return switch (type) {
            case T_MAP_SHARED -> map(offset, request, response);
            case T_UNMAP_SHARED -> unmap(offset, request);
            case T_QUERY_DEDUP -> request.hasRemaining() ? BlockRequest.S_IOERR : query(offset, response);
            case T_PREFETCH -> prefetch(request);
            default -> BlockRequest.S_UNSUPP;
        };
    }

    private boolean contains(long sector, long count) {
        return sector >= 0 && count <= disk.sizeBytes() / BlockDevice.SECTOR_SIZE - sector;
    }

    /** The hash is only compared, never looked up, so knowing the hash of another disk's chunk gains nothing. */
    private int map(long offset, ByteBuffer request, ByteBuffer response) throws IOException {
        if (request.remaining() != DiskExtent.HASH_BYTES || response.remaining() < MAP_RESPONSE_BYTES) {
            return BlockRequest.S_IOERR;
        }
        DiskExtent chunk = disk.content().describe(offset);
        if (chunk.kind() != DiskExtent.Kind.SHARED || !chunk.hash().equals(DiskExtent.readHash(request))) {
            return S_NO_SUCH_CHUNK;
        }
        long address = mapper.map(chunk);
        if (address == Mapper.NO_ADDRESS) {
            return S_NO_WINDOW;
        }
        response.putLong(address).putLong(chunk.length());
        return BlockRequest.S_OK;
    }

    private int unmap(long offset, ByteBuffer request) {
        if (request.remaining() != DiskExtent.HASH_BYTES) {
            return BlockRequest.S_IOERR;
        }
        return mapper.unmap(offset, DiskExtent.readHash(request)) ? BlockRequest.S_OK : S_NO_SUCH_CHUNK;
    }

    private int query(long offset, ByteBuffer response) {
        if (response.remaining() < DiskExtent.RECORD_BYTES) {
            return BlockRequest.S_IOERR;
        }
        for (long at = offset; at < disk.sizeBytes() && response.remaining() >= DiskExtent.RECORD_BYTES; ) {
            DiskExtent extent = disk.content().describe(at);
            response.putLong(extent.offset()).putInt(extent.length()).putInt(extent.kind().code);
            response.put(HexFormat.of().parseHex(extent.hash()));
            at = extent.end();
        }
        return BlockRequest.S_OK;
    }

    private int prefetch(ByteBuffer request) throws IOException {
        if (!request.hasRemaining() || request.remaining() % BlockRequest.RANGE_SIZE != 0) {
            return BlockRequest.S_IOERR;
        }
        List<long[]> ranges = new ArrayList<>();
        while (request.hasRemaining()) {
            long sector = request.getLong();
            long sectors = Integer.toUnsignedLong(request.getInt());
            if (request.getInt() != 0
                    || sectors == 0
                    || sectors > BlockConfig.MAX_RANGE_SECTORS
                    || !contains(sector, sectors)) {
                return BlockRequest.S_IOERR;
            }
            ranges.add(new long[] {sector * BlockDevice.SECTOR_SIZE, (sector + sectors) * BlockDevice.SECTOR_SIZE});
        }
        for (long[] range : ranges) {
            long rest = mapper.prefetch(range[0], range[1]);
            if (rest < range[1]) {
                disk.content().prefetch(rest, range[1] - rest);
            }
        }
        return BlockRequest.S_OK;
    }
}
