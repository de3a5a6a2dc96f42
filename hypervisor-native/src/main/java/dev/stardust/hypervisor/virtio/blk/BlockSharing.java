package dev.stardust.hypervisor.virtio.blk;

import dev.stardust.hypervisor.virtio.DescriptorChain;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.HexFormat;
import java.util.concurrent.locks.StampedLock;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Adds the disk sharing extension to a virtio block device: feature bits, configuration fields, requests and saved
 * state. It has no effect unless the driver accepts one of the features.
 *
 * <pre>
 *  128        136                 168              172           176              184
 *  +----------+-------------------+----------------+-------------+----------------+
 *  | features | volume hash       | shared regions | max regions | window address |
 *  +----------+-------------------+----------------+-------------+----------------+
 * </pre>
 */
final class BlockSharing {
    static final int FIRST_FEATURE = 56;
    static final long F_MAP_SHARED = 1L << FIRST_FEATURE;
    static final long F_QUERY_DEDUP = 2L << FIRST_FEATURE;
    static final long F_PREFETCH = 4L << FIRST_FEATURE;
    static final long FEATURES = F_MAP_SHARED | F_QUERY_DEDUP | F_PREFETCH;

    /** Leaves space for later versions of the standard fields. */
    static final int CONFIG = 128;

    private static final int CONFIG_BYTES = 56;

    private final DiskContent content;
    private final long offered;
    private final ChunkMappings mappings;
    private final SharingRequests requests;
    private final StampedLock lock = new StampedLock();
    private long accepted;
    private int responseBytes;

    /** Changes only at a reset, although a snapshot rebases the disk. Null if nothing is offered. */
    private volatile String identity;

    /** @param window null for a device without the extension */
    BlockSharing(BlockBackend backend, ChunkWindow window) {
        content = window == null ? null : backend.content();
        offered = content == null ? 0 : FEATURES;
        mappings = new ChunkMappings(content, window);
        requests = new SharingRequests(backend, mappings);
        reset();
    }

    /** Held exclusively by the extension's requests and shared by the others, so that no chunk is mapped during a write. */
    StampedLock lock() {
        return lock;
    }

    long features() {
        return offered;
    }

    void activate(long features) {
        accepted = features & offered;
    }

    void reset() {
        accepted = 0;
        mappings.clear();
        identity = content == null ? null : content.identity();
    }

    /** @param offset at least {@link #CONFIG} */
    long readConfig(long offset, int width) {
        if (offered == 0 || offset >= CONFIG + CONFIG_BYTES) {
            return 0;
        }
        ByteBuffer fields = ByteBuffer.allocate(CONFIG_BYTES + Long.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        fields.putLong(offered >>> FIRST_FEATURE).put(HexFormat.of().parseHex(identity));
        fields.putInt(mappings.count()).putInt(ChunkWindow.SLOTS).putLong(ChunkWindow.ADDRESS);
        return fields.getLong((int) offset - CONFIG) & (-1L >>> (Long.SIZE - Byte.SIZE * width));
    }

    /** Returns whether this is a request of the extension, and the driver has accepted its feature. */
    boolean serves(int type) {
        long feature =
                switch (type) {
                    case SharingRequests.T_MAP_SHARED, SharingRequests.T_UNMAP_SHARED -> F_MAP_SHARED;
                    case SharingRequests.T_QUERY_DEDUP -> F_QUERY_DEDUP;
                    case SharingRequests.T_PREFETCH -> F_PREFETCH;
                    default -> 0;
                };
        return (accepted & feature) != 0;
    }

    /** Executes a request and returns its status. */
    int execute(int type, DescriptorChain chain) throws IOException {
        if (chain.readableBytes() > SharingRequests.MAX_REQUEST_BYTES || chain.writableBytes() == 0) {
            return BlockRequest.S_IOERR;
        }
        ByteBuffer request = ByteBuffer.allocate((int) chain.readableBytes()).order(ByteOrder.LITTLE_ENDIAN);
        chain.readFirst(new UnsafeBuffer(request), request.capacity());
        request.putInt(0, type); // The guest may have changed the type since it was checked.
        ByteBuffer response =
                ByteBuffer.allocate((int) Math.min(chain.writableBytes() - 1, SharingRequests.MAX_RESPONSE_BYTES));
        int status = requests.execute(request, response);
        responseBytes = chain.writeFirst(new UnsafeBuffer(response), response.position());
        return status;
    }

    /** Returns the length of the last successful request's response, without the status. */
    int responseBytes() {
        return responseBytes;
    }

    boolean isMapped(long sector, long bytes) {
        return mappings.overlaps(sector * BlockDevice.SECTOR_SIZE, bytes);
    }

    /** Returns null for a plain driver, whose state older releases must be able to read. */
    BlockState.Sharing save() {
        return accepted == 0 ? null : new BlockState.Sharing(identity, mappings.all());
    }

    void restore(BlockState.Sharing state) {
        if (offered == 0) {
            throw new IllegalArgumentException("the guest uses the disk sharing extension, which this disk lacks");
        }
        identity = state.identity();
        mappings.restore(state.mappings());
    }
}
