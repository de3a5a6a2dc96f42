package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.UnsupportedVersionException;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;

/**
 * One batch of a disk's write log: a sequence of writes that can be replayed. Versions 0.1b to 0.4 wrote them.
 * Each batch links to the previous one. Little-endian.
 *
 * <pre>
 *  a write                                   the batch's index chunk
 *   0  offset in the disk                     0  magic "SDWRITES"
 *   8  length                                 8  version, 1
 *  16  magic "DATA", then the data;          12  number of chunks n
 *      or "ZERO"                             16  id of the previous batch, or zeros
 *                                            48  n ids of the chunks that hold the writes
 * </pre>
 *
 * @param previous {@link ChunkId#ZERO} if there is none
 */
public record WriteBatch(ChunkId previous, List<ChunkId> chunks) {
    /** The size of a write's header. */
    public static final int HEAD_BYTES = 20;

    private static final long MAGIC = 0x5345544952574453L;
    private static final int VERSION = 1;
    private static final int DATA = 0x41544144;
    private static final int ZERO = 0x4F52455A;
    private static final int PREVIOUS_AT = 16;
    private static final int IDS_AT = 48;
    private static final int PIECE_BYTES = FastCdc.MAX_CHUNK_BYTES;

    /** Reads a batch's index chunk. */
    public static WriteBatch read(ChunkId id, ChunkSource source) throws IOException {
        ByteBuffer bytes = ByteBuffer.wrap(source.fetch(id)).order(ByteOrder.LITTLE_ENDIAN);
        if (bytes.limit() < IDS_AT || bytes.getLong(0) != MAGIC) {
            throw new CorruptChunkException("chunk " + id + " is not a write batch");
        }
        UnsupportedVersionException.check("write batch " + id, bytes.getInt(8), VERSION);
        if (bytes.limit() != IDS_AT + (long) bytes.getInt(12) * ChunkId.BYTES) {
            throw new CorruptChunkException(
                    "write batch " + id + " is corrupt: its length does not match its chunk count");
        }
        List<ChunkId> ids = new ArrayList<>();
        for (int at = IDS_AT; at < bytes.limit(); at += ChunkId.BYTES) {
            ids.add(ChunkId.get(bytes, at));
        }
        return new WriteBatch(ChunkId.get(bytes, PREVIOUS_AT), ids);
    }

    /** Returns the batches after {@code since} up to {@code head} with their ids, oldest first. */
    public static List<Map.Entry<ChunkId, WriteBatch>> chain(ChunkId since, ChunkId head, ChunkSource source)
            throws IOException {
        Deque<Map.Entry<ChunkId, WriteBatch>> all = new ArrayDeque<>();
        for (ChunkId id = head;
                !id.equals(since);
                id = all.getFirst().getValue().previous()) {
            all.addFirst(Map.entry(id, read(id, source)));
        }
        return List.copyOf(all);
    }

    /** Applies the batch's writes to a disk. */
    public void replay(ChunkSource source, Volume disk) throws IOException {
        ByteArrayOutputStream all = new ByteArrayOutputStream();
        for (ChunkId id : chunks) {
            all.write(source.fetch(id));
        }
        ByteBuffer writes = ByteBuffer.wrap(all.toByteArray()).order(ByteOrder.LITTLE_ENDIAN);
        try (NativeBuffer piece = new NativeBuffer(PIECE_BYTES)) {
            while (writes.hasRemaining()) {
                if (writes.remaining() < HEAD_BYTES) {
                    throw new CorruptChunkException("a write batch is corrupt: it ends inside a write's header");
                }
                long offset = writes.getLong();
                long length = writes.getLong();
                int kind = writes.getInt();
                if (offset < 0
                        || length < 0
                        || length > disk.sizeBytes() - offset
                        || (kind != ZERO && (kind != DATA || length > writes.remaining()))) {
                    throw new CorruptChunkException("a write batch is corrupt: it has an invalid write of " + length
                            + " bytes at offset " + offset);
                }
                if (kind == ZERO) {
                    disk.zero(offset, length);
                }
                for (long done = 0; kind == DATA && done < length; done += PIECE_BYTES) {
                    int n = (int) Math.min(PIECE_BYTES, length - done);
                    NativeBuffer.copy(writes.array(), writes.position(), piece.address(), n);
                    writes.position(writes.position() + n);
                    disk.write(offset + done, piece.address(), n);
                }
            }
        }
    }
}
