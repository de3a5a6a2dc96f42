package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.crypto.DataKey;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * The format of a pack: an immutable object with an index, followed by one record per chunk. Its name is a random id,
 * the number of chunks and a suffix, and is never reused. Numbers are big-endian.
 *
 * <pre>
 * index    an {@link Envelope} with, for each chunk: id (32), length of its record u32
 * record   raw length u32 (negated if compressed), stored bytes; encrypted as a whole in an encrypted pack
 * </pre>
 */
final class PackFormat {
    static final int MAX_BYTES = 16 << 20;

    private static final int MAX_CHUNKS = 1 << 16;
    private static final int ENTRY_BYTES = ChunkId.BYTES + Integer.BYTES;
    private static final int MAX_RECORD_BYTES = Integer.BYTES + FastCdc.MAX_CHUNK_BYTES + DataKey.OVERHEAD_BYTES;
    private static final Pattern NAME = Pattern.compile("[0-9a-f]{32}-[1-9][0-9]{0,4}\\.(plain|enc)");

    /** The position of a chunk's record. */
    record Location(ChunkId id, String pack, int offset, int length) {
        int end() {
            return offset + length;
        }
    }

    private PackFormat() {}

    static boolean isName(String name) {
        return NAME.matcher(name).matches();
    }

    static int indexBytes(String pack) {
        int chunks = Integer.parseInt(pack.substring(pack.indexOf('-') + 1, pack.indexOf('.')));
        return Envelope.size(chunks * ENTRY_BYTES, pack.endsWith(Envelope.ENCRYPTED));
    }

    static List<Location> readIndex(String pack, byte[] sealed, Optional<DataKey> key) throws IOException {
        ByteBuffer index = ByteBuffer.wrap(Envelope.PACK.open(pack, sealed, key));
        List<Location> locations = new ArrayList<>();
        int offset = sealed.length;
        for (int at = 0; at + ENTRY_BYTES <= index.limit(); at += ENTRY_BYTES) {
            int length = index.getInt(at + ChunkId.BYTES);
            if (length <= Integer.BYTES || length > MAX_RECORD_BYTES || offset + length > MAX_BYTES) {
                throw new IOException("pack " + pack + " has an invalid index");
            }
            locations.add(new Location(ChunkId.get(index, at), pack, offset, length));
            offset += length;
        }
        return locations;
    }

    /** Returns the key of a pack's records; empty for a plain pack. */
    static Optional<DataKey> recordKey(String pack, Optional<DataKey> key) {
        return pack.endsWith(Envelope.PLAIN) ? Optional.empty() : derive(pack.substring(0, pack.indexOf('-')), key);
    }

    private static Optional<DataKey> derive(String packId, Optional<DataKey> key) {
        return key.map(cluster -> cluster.derive("bucket records " + packId));
    }

    /** Parses a record. The result is not yet verified against the id. */
    static StoredChunk readRecord(ChunkId id, ByteBuffer record, Optional<DataKey> recordKey)
            throws CorruptChunkException {
        ByteBuffer plain = record;
        if (recordKey.isPresent()) {
            plain = ByteBuffer.allocate(record.remaining());
            if (!recordKey.get().decrypt(record, plain)) {
                throw new CorruptChunkException("chunk " + id + " cannot be decrypted");
            }
            plain.flip();
        }
        long length = plain.remaining() > Integer.BYTES ? plain.getInt() : 0;
        if (length == 0 || Math.abs(length) > FastCdc.MAX_CHUNK_BYTES || plain.remaining() > Math.abs(length)) {
            throw new CorruptChunkException("chunk " + id + " has an invalid length");
        }
        return new StoredChunk(id, (int) Math.abs(length), length < 0, plain.slice());
    }

    /** Assembles one pack in memory. */
    static final class Builder {
        private final String id;
        private final Optional<DataKey> key;
        private final Optional<DataKey> recordKey;
        private final ByteArrayOutputStream index = new ByteArrayOutputStream();
        private ByteBuffer records = ByteBuffer.allocate(4096);

        Builder(String id, Optional<DataKey> key) {
            this.id = id;
            this.key = key;
            recordKey = derive(id, key);
        }

        boolean isFull() {
            return index.size() == MAX_CHUNKS * ENTRY_BYTES || size() + ENTRY_BYTES + MAX_RECORD_BYTES > MAX_BYTES;
        }

        int size() {
            return Envelope.size(index.size(), key.isPresent()) + records.position();
        }

        String name() {
            return id + "-" + index.size() / ENTRY_BYTES + Envelope.suffix(key);
        }

        void add(StoredChunk chunk) {
            int plainBytes = Integer.BYTES + chunk.bytes().remaining();
            int length = plainBytes + (key.isPresent() ? DataKey.OVERHEAD_BYTES : 0);
            while (size() + ENTRY_BYTES + length > records.capacity()) {
                records = ByteBuffer.allocate(records.capacity() * 16).put(records.flip());
            }
            ByteBuffer plain = key.isPresent() ? ByteBuffer.allocate(plainBytes) : records;
            plain.putInt(chunk.compressed() ? -chunk.rawLength() : chunk.rawLength())
                    .put(chunk.bytes().duplicate());
            recordKey.ifPresent(secret -> secret.encrypt(plain.flip(), records));
            index.writeBytes(ByteBuffer.allocate(ENTRY_BYTES)
                    .put(chunk.id().toBytes())
                    .putInt(length)
                    .array());
        }

        /** Returns an array whose first {@link #size} bytes are the pack. Call it once. */
        @SuppressWarnings("ByteBufferBackingArray") // The buffer comes from allocate().
        byte[] finish() {
            byte[] head = Envelope.PACK.seal(name(), index.toByteArray(), key);
            byte[] pack = records.array();
            System.arraycopy(pack, 0, pack, head.length, records.position());
            System.arraycopy(head, 0, pack, 0, head.length);
            return pack;
        }
    }
}
