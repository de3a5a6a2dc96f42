package dev.stardust.migration.disk;

import dev.stardust.cluster.stream.StreamIdle;
import dev.stardust.cluster.stream.StreamReceiver;
import dev.stardust.migration.page.PageFrameException;
import dev.stardust.migration.stream.StreamWriter;
import java.nio.ByteOrder;
import org.agrona.DirectBuffer;
import org.agrona.ExpandableArrayBuffer;
import org.agrona.concurrent.IdleStrategy;

/** Reads the {@link BlockHashes} of a move's target, one record at a time. Not thread-safe. */
public final class TargetBlocks {
    /** The value of {@link #block} after a disk's last record. */
    static final long NONE = Long.MAX_VALUE;

    /** A target that has no blocks. */
    public static final TargetBlocks EMPTY = new TargetBlocks(null, null);

    private final StreamReceiver stream;
    private final StreamWriter outgoing;
    private final ExpandableArrayBuffer frame = new ExpandableArrayBuffer();
    private final IdleStrategy idle = StreamIdle.napping(1);
    private int length;
    private int at;
    private long block = NONE;

    /** Waits for records for as long as the stream to the target is alive. */
    public TargetBlocks(StreamReceiver stream, StreamWriter outgoing) {
        this.stream = stream;
        this.outgoing = outgoing;
    }

    /** Returns the bytes that have crossed the link. */
    public long bytes() {
        return stream == null ? 0 : stream.receipt().payloadBytes();
    }

    long block() {
        return block;
    }

    /** Moves to the next record, which after {@link #NONE} is the first of the next disk. */
    void advance() {
        if (stream == null) {
            return;
        }
        at += BlockHashes.RECORD_BYTES;
        if (at >= length) {
            awaitFrame();
        }
        int number = frame.getInt(at, ByteOrder.LITTLE_ENDIAN);
        if (number != BlockHashes.END && (number < 0 || (block != NONE && number <= block))) {
            throw new PageFrameException("the target sent the hashes of its blocks out of order");
        }
        block = number == BlockHashes.END ? NONE : number;
    }

    boolean hashEquals(DirectBuffer hashes, int offset) {
        return frame.getLong(at + Integer.BYTES) == hashes.getLong(offset)
                && frame.getLong(at + Integer.BYTES + Long.BYTES) == hashes.getLong(offset + Long.BYTES);
    }

    private void awaitFrame() {
        at = 0;
        length = 0;
        while (length == 0) {
            outgoing.requireAlive();
            if (stream.ended()) {
                throw new PageFrameException("the target did not send the hashes of all its blocks");
            }
            idle.idle(stream.poll(this::take, Integer.MAX_VALUE));
        }
    }

    private boolean take(DirectBuffer buffer, int offset, int bytes) {
        if (length > 0) {
            return false;
        }
        if (bytes % BlockHashes.RECORD_BYTES != 0) {
            throw new PageFrameException("the target sent a truncated hash");
        }
        frame.putBytes(0, buffer, offset, bytes);
        length = bytes;
        return true;
    }
}
