package dev.stardust.migration.disk;

import dev.stardust.chunk.volume.DirtyBlocks;
import dev.stardust.chunk.volume.DiskTransfer;
import dev.stardust.hypervisor.memory.PageHasher;
import dev.stardust.migration.stream.StreamWriter;
import java.io.IOException;
import java.nio.ByteOrder;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Writes the hashes of the blocks that a move's target already has, on a stream back to the source. Each record is a
 * block number and the start of the block's BLAKE3. A disk's records ascend and end with {@link #END}. Not thread-safe.
 */
public final class BlockHashes {
    static final int HASH_BYTES = 16;
    static final int RECORD_BYTES = Integer.BYTES + HASH_BYTES;
    static final int END = -1;

    /** Covers 4 MiB, so that the source starts to compare soon. */
    private static final int FRAME_RECORDS = 1024;

    private final StreamWriter stream;
    private final UnsafeBuffer frame = new UnsafeBuffer(new byte[FRAME_RECORDS * RECORD_BYTES]);
    private int length;

    /** Creates a writer, which blocks for as long as the source needs to send other blocks. */
    public BlockHashes(StreamWriter stream) {
        this.stream = stream.withoutStallLimit();
    }

    /**
     * Sends the hashes of a disk's blocks. The source sends a block only after it has read that block's hash, so the
     * disk may be receiving meanwhile.
     */
    public void send(DiskTransfer disk, DirtyBlocks blocks) throws IOException {
        try (BlockBatch batch = new BlockBatch(disk, blocks, false)) {
            while (batch.next()) {
                for (int i = 0; i < batch.count(); i++) {
                    frame.putInt(length, (int) batch.first() + i, ByteOrder.LITTLE_ENDIAN);
                    frame.putBytes(length + Integer.BYTES, batch.hashes(), i * PageHasher.HASH_BYTES, HASH_BYTES);
                    length += RECORD_BYTES;
                    if (length == frame.capacity()) {
                        flush();
                    }
                }
            }
        }
        frame.setMemory(length, RECORD_BYTES, (byte) END);
        length += RECORD_BYTES;
        flush();
    }

    private void flush() {
        stream.send(length, (to, at) -> to.putBytes(at, frame, 0, length));
        length = 0;
    }
}
