package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.crypto.DataKey;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Supplier;

/**
 * Reads chunks from a chunk store's segments in a process that does not own the store, such as a worker. It takes no
 * lock, writes nothing, and sees the owner's appends. Thread safe.
 *
 * <p>It uses {@code pread} instead of a mapping. A bad sector or truncated file then fails one read, whereas SIGBUS
 * would kill the process and all its VMs. The page cache is shared either way.
 */
public final class SegmentReader implements AutoCloseable {
    private final Path directory;
    private final UUID store;
    private final Map<Integer, NativeFile> files = new HashMap<>();
    private final SegmentKeys keys;
    private boolean closed;

    /** Reads from the store with this id in {@code directory}; files are opened when first read from. */
    public SegmentReader(Path directory, UUID store) {
        this(directory, store, Optional::empty);
    }

    /** Also reads encrypted segments. */
    public SegmentReader(Path directory, UUID store, Supplier<Optional<DataKey>> key) {
        keys = new SegmentKeys(store, key);
        this.directory = directory;
        this.store = store;
    }

    /** The id of the store it reads from. */
    public UUID store() {
        return store;
    }

    /**
     * Writes a chunk's uncompressed bytes to {@code address}, verified against its id.
     *
     * @param segment the segment's number
     * @param offset the record's offset
     * @param id the expected chunk
     * @param rawLength the chunk's length; {@code address} must have space for it
     * @throws CorruptChunkException if the chunk is not at that location or is damaged
     */
    public void read(int segment, int offset, ChunkId id, int rawLength, long address) throws IOException {
        StoredChunk chunk = RecordReader.local().chunk(file(segment), offset, id, keys, segment);
        if (chunk.rawLength() != rawLength) {
            throw new CorruptChunkException("chunk " + id + " has " + chunk.rawLength() + " bytes, not " + rawLength);
        }
        ChunkCodec.decode(chunk, address);
    }

    /** Whether a tier's directory is closed to this process. */
    public boolean isOutOfReach(int segment) {
        SegmentDirectory dir = SegmentDirectory.of(segment);
        return dir != SegmentDirectory.MAIN && dir.path(directory).toFile().list() == null;
    }

    /** Returns the owner's latest repair note for a damaged chunk. */
    public Optional<RepairNote> repairNote(ChunkId id) {
        return RepairNote.read(directory, id);
    }

    private synchronized NativeFile file(int segment) throws IOException {
        if (closed) {
            throw new IOException("the reader of " + directory + " is closed");
        }
        NativeFile open = files.get(segment);
        if (open == null) {
            open = NativeFile.openRead(SegmentFile.path(directory, segment));
            try {
                UUID found = SegmentFile.readHeader(open, segment).store();
                if (!found.equals(store)) {
                    throw new CorruptChunkException(
                            open.path() + " belongs to chunk store " + found + ", not " + store);
                }
            } catch (IOException e) {
                open.close();
                throw e;
            }
            files.put(segment, open);
        }
        return open;
    }

    @Override
    public synchronized void close() throws IOException {
        closed = true;
        for (NativeFile f : files.values()) {
            f.close();
        }
        files.clear();
    }

    /** Returns the numbers of the segments in a directory, ascending. */
    static List<Integer> list(Path directory) throws IOException {
        List<Integer> numbers = new ArrayList<>();
        try (DirectoryStream<Path> paths = Files.newDirectoryStream(directory, "[0-9]*.seg")) {
            for (Path p : paths) {
                String name = p.getFileName().toString();
                if (name.matches("\\d{8}\\.seg")) {
                    numbers.add(Integer.parseInt(name.substring(0, 8)));
                }
            }
        }
        Collections.sort(numbers);
        return numbers;
    }
}
