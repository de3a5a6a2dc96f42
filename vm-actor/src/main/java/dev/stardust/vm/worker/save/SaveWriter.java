package dev.stardust.vm.worker.save;

import static dev.stardust.hypervisor.memory.DirtyBitmap.PAGE_SIZE;
import static dev.stardust.vm.worker.save.SaveFormat.KIND_AT;
import static dev.stardust.vm.worker.save.SaveFormat.LENGTH_AT;
import static dev.stardust.vm.worker.save.SaveFormat.NONCE_AT;
import static dev.stardust.vm.worker.save.SaveFormat.PAGES_PER_RECORD;
import static dev.stardust.vm.worker.save.SaveFormat.PAYLOAD_AT;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/** Appends encrypted records to a save file or a migration stream. A failed write may be repeated. Not thread-safe. */
public final class SaveWriter implements AutoCloseable {
    /** Receives the bytes. */
    @FunctionalInterface
    public interface Output {
        void write(long position, long address, long length) throws IOException;
    }

    private final Output output;
    private final Gcm cipher;
    private final NativeBuffer record;
    private final ByteBuffer fields;
    private final NativeBuffer hashes = new NativeBuffer(PAGES_PER_RECORD * ChunkId.BYTES);
    private final int[] numbers = new int[PAGES_PER_RECORD];
    private final boolean[] changed = new boolean[PAGES_PER_RECORD];
    private long position;

    /** {@code record} starts with the 16 bytes before {@code position}. */
    private SaveWriter(Output output, byte[] fileKey, NativeBuffer record, long position) throws IOException {
        this.output = output;
        this.record = record;
        this.position = position;
        fields = record.buffer().duplicate().order(ByteOrder.LITTLE_ENDIAN);
        cipher = new Gcm(fileKey);
    }

    /** Starts a new file. */
    public static SaveWriter create(Output output, byte[] vmKey) throws IOException {
        try (NativeBuffer record = new NativeBuffer(SaveFormat.BUFFER_BYTES)) {
            long id = record.address() + SaveFormat.HEADER_BYTES - KIND_AT;
            record.buffer()
                    .duplicate()
                    .order(ByteOrder.LITTLE_ENDIAN)
                    .putInt(SaveFormat.MAGIC)
                    .putInt(SaveFormat.VERSION);
            SaveFormat.randomize(id, KIND_AT);
            output.write(0, record.address(), SaveFormat.HEADER_BYTES);
            byte[] key = SaveFormat.fileKey(vmKey, record.address());
            NativeBuffer.copy(id, record.address(), KIND_AT);
            return new SaveWriter(output, key, record, SaveFormat.HEADER_BYTES);
        }
    }

    /** Continues a file after the record that ends at {@code position}, and drops the rest. */
    public static SaveWriter append(NativeFile file, byte[] vmKey, long position) throws IOException {
        try (NativeBuffer record = new NativeBuffer(SaveFormat.BUFFER_BYTES)) {
            file.read(position - KIND_AT, record.address(), KIND_AT);
            file.truncate(position);
            return new SaveWriter(file::write, SaveFormat.fileKey(vmKey, file), record, position);
        }
    }

    /** Returns the length of the output. */
    public long position() {
        return position;
    }

    /** Writes the candidates that have changed, and returns their number. The guest may be running. */
    public long writePages(SavedPages pages) throws IOException {
        DirtyBitmap candidates = pages.candidates();
        long written = 0;
        for (long next = candidates.nextSet(0); next >= 0; ) {
            int count = 0;
            while (next >= 0 && count < PAGES_PER_RECORD) {
                int first = count;
                do {
                    numbers[count++] = (int) next;
                    next = candidates.nextSet(next + 1);
                } while (count < PAGES_PER_RECORD && next == numbers[count - 1] + 1L);
                pages.read(numbers[first], count - first, page(first));
            }
            written += writeBatch(pages, count);
        }
        return written;
    }

    private long page(int index) {
        return record.address() + PAYLOAD_AT + (long) index * PAGE_SIZE;
    }

    private long hash(int index) {
        return hashes.address() + (long) index * ChunkId.BYTES;
    }

    /** Hashes the copies, not the guest's pages, so that each hash describes exactly the bytes that were saved. */
    private int writeBatch(SavedPages pages, int count) throws IOException {
        Blake3.hashPages(page(0), count, hash(0));
        int withData = 0;
        for (int i = 0; i < count; i++) {
            changed[i] = !pages.matches(numbers[i], hash(i));
            if (changed[i] && !SavedPages.isZero(hash(i))) {
                if (withData != i) {
                    NativeBuffer.copy(page(i), page(withData), PAGE_SIZE);
                }
                withData++;
            }
        }
        fields.position(PAYLOAD_AT + withData * PAGE_SIZE);
        int entries = 0;
        for (int i = 0; i < count; i++) {
            if (changed[i]) {
                fields.putInt(numbers[i] | (SavedPages.isZero(hash(i)) ? SaveFormat.ZERO_PAGE : 0));
                entries++;
            }
        }
        if (entries > 0) {
            writeRecord(SaveFormat.PAGES);
        }
        for (int i = 0; i < count; i++) {
            pages.candidates().clear(numbers[i]);
            if (changed[i] && SavedPages.isZero(hash(i))) {
                pages.setZero(numbers[i]);
            } else if (changed[i]) {
                pages.setData(numbers[i], hash(i));
            }
        }
        return entries;
    }

    /**
     * Completes a save.
     *
     * @param synced whether all earlier records have reached the disk
     */
    public void commit(Commit commit, boolean synced) throws IOException {
        commit.write(fields.position(PAYLOAD_AT));
        writeRecord(synced ? SaveFormat.COMMIT : SaveFormat.COPY_COMMIT);
    }

    /** Nonces are random, because a position is written again after a crash. */
    private void writeRecord(int kind) throws IOException {
        int length = fields.position() - PAYLOAD_AT;
        fields.putInt(KIND_AT, kind).putInt(LENGTH_AT, length);
        SaveFormat.randomize(record.address() + NONCE_AT, Gcm.NONCE_BYTES);
        cipher.seal(page(0), PAYLOAD_AT, length);
        int total = length + SaveFormat.RECORD_OVERHEAD;
        output.write(position, record.address() + KIND_AT, total);
        position += total;
        NativeBuffer.copy(page(0) + length, record.address(), Gcm.TAG_BYTES);
    }

    @Override
    public void close() {
        cipher.close();
    }
}
