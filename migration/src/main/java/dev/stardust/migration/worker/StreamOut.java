package dev.stardust.migration.worker;

import dev.stardust.cluster.stream.PayloadWriter;
import dev.stardust.cluster.stream.StreamSession;
import dev.stardust.migration.page.FrameSink;
import dev.stardust.migration.stream.StreamWriter;
import dev.stardust.vm.worker.server.MemoryTransfer;
import java.nio.charset.StandardCharsets;
import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** Writes the page frames, serial log pieces and other frames of a live migration to its stream. Not thread-safe. */
final class StreamOut implements FrameSink, LogSink, PayloadWriter {
    private static final DirectBuffer NOTHING = new UnsafeBuffer(new byte[0]);

    private final StreamWriter stream;
    private byte kind;
    private long headerArgument;
    private DirectBuffer source;
    private int sourceOffset;
    private int length;

    StreamOut(StreamWriter stream) {
        this.stream = stream;
    }

    @Override
    public void accept(DirectBuffer buffer, int offset, int bytes) {
        kind = StreamKind.PAGES;
        send(StreamKind.KIND_LENGTH, buffer, offset, bytes);
    }

    @Override
    public void log(long at, DirectBuffer buffer, int bytes) {
        kind = StreamKind.LOG;
        headerArgument = at;
        send(StreamKind.LOG_HEADER_LENGTH, buffer, 0, bytes);
    }

    @Override
    public void logReset() {
        kind = StreamKind.LOG_RESET;
        send(StreamKind.KIND_LENGTH, NOTHING, 0, 0);
    }

    /**
     * Returns the sink for the log's timestamp file. Only for a target that announced {@link MigrationOps#LOG_TIMES}.
     */
    LogSink logTimes() {
        return new LogSink() {
            @Override
            public void log(long at, DirectBuffer buffer, int bytes) {
                kind = StreamKind.LOG_TIMES;
                headerArgument = at;
                send(StreamKind.LOG_HEADER_LENGTH, buffer, 0, bytes);
            }

            @Override
            public void logReset() {
                kind = StreamKind.LOG_TIMES_RESET;
                send(StreamKind.KIND_LENGTH, NOTHING, 0, 0);
            }
        };
    }

    /** Returns the sink for an added memory block. */
    MemoryTransfer.Sink block(int number) {
        return (buffer, offset, bytes) -> {
            kind = StreamKind.BLOCK;
            headerArgument = number;
            send(StreamKind.LOG_HEADER_LENGTH, buffer, offset, bytes);
        };
    }

    /** Tells the target to start its memory from the cached copy that its session offered. */
    void startFromCachedMemory() {
        kind = StreamKind.AS_LEFT;
        send(StreamKind.KIND_LENGTH, NOTHING, 0, 0);
    }

    /** Asks the target for the hashes of its disk blocks. */
    void replyTo(StreamSession session) {
        byte[] json = SessionJson.tree(session).toString().getBytes(StandardCharsets.UTF_8);
        kind = StreamKind.REPLY_TO;
        send(StreamKind.KIND_LENGTH, new UnsafeBuffer(json), 0, json.length);
    }

    void deferred(long offset, DirectBuffer part, int bytes) {
        kind = StreamKind.DEFERRED;
        headerArgument = offset;
        send(StreamKind.LOG_HEADER_LENGTH, part, 0, bytes);
    }

    void announceCompressedState() {
        kind = StreamKind.COMPRESSED_STATE;
        send(StreamKind.KIND_LENGTH, NOTHING, 0, 0);
    }

    /** Lets the target run the guest once the last round has ended. */
    void handOver() {
        kind = StreamKind.HAND_OVER;
        send(StreamKind.KIND_LENGTH, NOTHING, 0, 0);
    }

    @Override
    public void write(MutableDirectBuffer buffer, int offset) {
        int headerLength = StreamKind.putHeader(buffer, offset, kind, headerArgument);
        buffer.putBytes(offset + headerLength, source, sourceOffset, length);
    }

    private void send(int headerLength, DirectBuffer buffer, int offset, int bytes) {
        source = buffer;
        sourceOffset = offset;
        length = bytes;
        stream.send(headerLength + bytes, this);
    }
}
