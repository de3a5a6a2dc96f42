package dev.stardust.vm.worker.save;

import static dev.stardust.hypervisor.memory.DirtyBitmap.PAGE_SIZE;
import static dev.stardust.vm.worker.save.SaveFormat.KIND_AT;
import static dev.stardust.vm.worker.save.SaveFormat.LENGTH_AT;
import static dev.stardust.vm.worker.save.SaveFormat.PAGES_PER_RECORD;
import static dev.stardust.vm.worker.save.SaveFormat.PAYLOAD_AT;
import static dev.stardust.vm.worker.save.SaveFormat.RECORD_OVERHEAD;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Optional;

/**
 * Verifies a save file and loads its pages. Each record authenticates the tag of the previous one, so records cannot be
 * dropped, reordered or taken from another file. Not thread-safe.
 */
public final class SaveReader implements AutoCloseable {
    private final NativeFile file;
    private final Gcm cipher;
    private final NativeBuffer record = new NativeBuffer(SaveFormat.BUFFER_BYTES);
    private final ByteBuffer fields = record.buffer().duplicate().order(ByteOrder.LITTLE_ENDIAN);
    private final NativeBuffer hashes = new NativeBuffer(PAGES_PER_RECORD * ChunkId.BYTES);
    private final byte[] verifiedTag = new byte[Gcm.TAG_BYTES];
    private long loadedUpTo = SaveFormat.HEADER_BYTES;

    /** A complete save, which is the first {@code length} bytes of its file. */
    public record Save(Commit commit, long length) {}

    /** Checks the header. The caller closes the file. */
    public SaveReader(NativeFile file, byte[] fileKey) throws IOException {
        this.file = file;
        if (file.readUpTo(0, record.address(), SaveFormat.HEADER_BYTES) < SaveFormat.HEADER_BYTES
                || fields.getInt(0) != SaveFormat.MAGIC) {
            throw new RejectedSaveException("the save file has no valid header: it was truncated or modified");
        }
        if (fields.getInt(Integer.BYTES) != SaveFormat.VERSION) {
            throw new RejectedSaveException("the save file has the unknown version " + fields.getInt(Integer.BYTES)
                    + ": it was modified, or a newer Stardust wrote it");
        }
        cipher = new Gcm(fileKey);
    }

    /**
     * Finds the last complete save, without verifying its pages. An interrupted save after it is ignored.
     *
     * @param minimum the oldest acceptable sequence number
     * @param copy whether the file is a copy, which no crash can have interrupted
     */
    public Save last(long minimum, boolean copy) throws IOException {
        return last(minimum, copy, file.size());
    }

    /** Finds the last complete save in the first {@code size} bytes. */
    public Save last(long minimum, boolean copy, long size) throws IOException {
        long found = 0;
        long at = SaveFormat.HEADER_BYTES;
        for (int length = readHeader(at, size); length >= 0; length = readHeader(at, size)) {
            int kind = fields.getInt(KIND_AT);
            if (kind == SaveFormat.COMMIT || (copy && kind == SaveFormat.COPY_COMMIT)) {
                if (!decrypt(at, length)) {
                    break;
                }
                found = at;
            }
            at += length + RECORD_OVERHEAD;
        }
        int length = found == 0 ? -1 : readHeader(found, size);
        if (length < 0 || !decrypt(found, length)) {
            throw new RejectedSaveException(
                    "the save file has no authentic save: it was modified or truncated, or belongs to another VM");
        }
        Save save = new Save(readCommit(length), found + length + RECORD_OVERHEAD);
        if (save.commit().sequence() < minimum) {
            throw new RejectedSaveException("the save file lacks the VM's last save: it "
                    + (save.length() == size ? "is an older copy" : "was truncated or modified"));
        }
        return save;
    }

    /** Loads a save into zeroed memory. */
    public void load(Save save, SavedPages into) throws IOException {
        if (!loadUpTo(save.length(), into).equals(Optional.of(save.commit()))) {
            throw modified();
        }
    }

    /** Continues to load the records that end within {@code end} bytes. Returns the last one if it is a commit. */
    public Optional<Commit> loadUpTo(long end, SavedPages into) throws IOException {
        for (int length = readHeader(loadedUpTo, end); length >= 0; length = readHeader(loadedUpTo, end)) {
            if (loadedUpTo > SaveFormat.HEADER_BYTES) {
                fields.put(0, verifiedTag); // The file may have changed since the previous record was read.
            }
            if (!decrypt(loadedUpTo, length)) {
                throw modified();
            }
            fields.get(PAYLOAD_AT + length, verifiedTag);
            loadedUpTo += length + RECORD_OVERHEAD;
            if (fields.getInt(KIND_AT) == SaveFormat.PAGES) {
                loadPages(length, into);
            } else if (loadedUpTo == end) {
                return Optional.of(readCommit(length));
            }
        }
        return Optional.empty();
    }

    private RejectedSaveException modified() {
        return new RejectedSaveException("the save file was modified near offset " + loadedUpTo);
    }

    /** Returns the length of a record's payload, or -1 if no record fits between the two offsets. */
    private int readHeader(long at, long end) throws IOException {
        if (end - at < RECORD_OVERHEAD) {
            return -1;
        }
        file.read(at - KIND_AT, record.address(), PAYLOAD_AT);
        int length = fields.getInt(LENGTH_AT);
        return length <= 0 || length > Math.min(SaveFormat.MAX_PAYLOAD_BYTES, end - at - RECORD_OVERHEAD) ? -1 : length;
    }

    private boolean decrypt(long at, int length) throws IOException {
        file.read(at - KIND_AT + PAYLOAD_AT, record.address() + PAYLOAD_AT, (long) length + Gcm.TAG_BYTES);
        return cipher.open(record.address() + PAYLOAD_AT, PAYLOAD_AT, length);
    }

    private Commit readCommit(int length) throws RejectedSaveException {
        return Commit.read(fields.slice(PAYLOAD_AT, length).order(ByteOrder.LITTLE_ENDIAN));
    }

    /** Checks even authentic records, because the author of a bundle knows its key. */
    private void loadPages(int length, SavedPages into) throws IOException {
        int withData = length / PAGE_SIZE;
        int[] numbers = new int[length % PAGE_SIZE / Integer.BYTES];
        int used = 0;
        for (int i = 0; i < numbers.length; i++) {
            int entry = fields.getInt(PAYLOAD_AT + withData * PAGE_SIZE + i * Integer.BYTES);
            long page = entry & ~SaveFormat.ZERO_PAGE;
            if (page >= into.candidates().pages()) {
                throw modified();
            }
            if (entry == page) {
                numbers[used++] = entry;
            } else {
                into.block.discard(page * PAGE_SIZE, PAGE_SIZE);
                into.setZero(page);
            }
        }
        if (used != withData || withData > PAGES_PER_RECORD) {
            throw modified();
        }
        long data = record.address() + PAYLOAD_AT;
        Blake3.hashPages(data, withData, hashes.address());
        int first = 0;
        for (int i = 0; i < withData; i++) {
            into.setData(numbers[i], hashes.address() + (long) i * ChunkId.BYTES);
            if (i + 1 == withData || numbers[i + 1] != numbers[i] + 1) {
                into.write(numbers[first], i + 1 - first, data + (long) first * PAGE_SIZE);
                first = i + 1;
            }
        }
    }

    @Override
    public void close() {
        cipher.close();
    }
}
