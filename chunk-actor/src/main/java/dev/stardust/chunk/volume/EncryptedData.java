package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.crypto.Xts;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.agrona.UnsafeApi;

/**
 * A data area whose blocks are encrypted with XTS. A stored sector of zeros stands for zeros, so holes work as in a
 * plain file. XTS encrypts every 16 bytes independently, so each sector of a torn write is either old or new.
 */
final class EncryptedData implements DeltaData {
    private static final int BLOCK_BYTES = Xts.BLOCK_BYTES;
    private static final int SECTOR_BYTES = 512;
    private static final int BUFFER_BYTES = 128 << 10;
    private static final ThreadLocal<NativeBuffer> STORED =
            ThreadLocal.withInitial(() -> new NativeBuffer(BUFFER_BYTES));
    private static final ThreadLocal<NativeBuffer> PARTIAL =
            ThreadLocal.withInitial(() -> new NativeBuffer(BLOCK_BYTES));

    private final NativeFile file;
    private final long start;
    private final Xts encryption;
    private final Xts decryption;

    /** A partial write also turns the holes of its block into ciphertext, which a read must not see halfway. */
    private final ReadWriteLock rewrites = new ReentrantReadWriteLock();

    EncryptedData(NativeFile file, long start, DataKey key) {
        this.file = file;
        this.start = start;
        encryption = Xts.of(key, true);
        decryption = Xts.of(key, false);
    }

    /** Returns the length of a range's first piece, which is either whole blocks or a part of one block. */
    private static long piece(long offset, long length) {
        long inBlock = offset % BLOCK_BYTES;
        return inBlock != 0 || length < BLOCK_BYTES ? Math.min(length, BLOCK_BYTES - inBlock) : length & -BLOCK_BYTES;
    }

    @Override
    public void read(long offset, long address, int length) throws IOException {
        for (int done = 0; done < length; ) {
            int n = (int) piece(offset + done, Math.min(length - done, BUFFER_BYTES));
            if (n < BLOCK_BYTES) {
                NativeBuffer.copy(loadPartial(offset + done), address + done, n);
            } else {
                readBlocks(offset + done, address + done, n);
            }
            done += n;
        }
    }

    @Override
    public void write(long offset, long address, int length) throws IOException {
        for (int done = 0; done < length; ) {
            int n = (int) piece(offset + done, Math.min(length - done, BUFFER_BYTES));
            if (n < BLOCK_BYTES) {
                NativeBuffer.copy(address + done, loadPartial(offset + done), n);
                storePartial(offset + done);
            } else {
                writeBlocks(offset + done, address + done, n);
            }
            done += n;
        }
    }

    @Override
    public void zero(long offset, long length) throws IOException {
        for (long done = 0; done < length; ) {
            long n = piece(offset + done, length - done);
            if (n < BLOCK_BYTES) {
                NativeBuffer.zero(loadPartial(offset + done), n);
                storePartial(offset + done);
            } else {
                file.punchHole(start + offset + done, n);
            }
            done += n;
        }
    }

    /** Decrypts the block around an offset, and returns the address of that offset. */
    private long loadPartial(long offset) throws IOException {
        NativeBuffer partial = PARTIAL.get();
        readBlocks(offset & -BLOCK_BYTES, partial.address(), BLOCK_BYTES);
        return partial.address() + offset % BLOCK_BYTES;
    }

    private void storePartial(long offset) throws IOException {
        rewrites.writeLock().lock();
        try {
            writeBlocks(offset & -BLOCK_BYTES, PARTIAL.get().address(), BLOCK_BYTES);
        } finally {
            rewrites.writeLock().unlock();
        }
    }

    private void readBlocks(long offset, long address, int length) throws IOException {
        NativeBuffer stored = STORED.get();
        rewrites.readLock().lock();
        try {
            file.read(start + offset, stored.address(), length);
        } finally {
            rewrites.readLock().unlock();
        }
        synchronized (decryption) {
            for (int at = 0; at < length; at += BLOCK_BYTES) {
                decryption.apply((offset + at) / BLOCK_BYTES, stored.address() + at, address + at);
            }
        }
        for (int at = 0; at < length; at += SECTOR_BYTES) {
            if (UnsafeApi.getLong(stored.address() + at) == 0
                    && NativeBuffer.isZero(stored.address() + at, SECTOR_BYTES)) {
                NativeBuffer.zero(address + at, SECTOR_BYTES);
            }
        }
    }

    private void writeBlocks(long offset, long address, int length) throws IOException {
        NativeBuffer stored = STORED.get();
        for (int at = 0; at < length; at += BLOCK_BYTES) {
            encryption.apply((offset + at) / BLOCK_BYTES, address + at, stored.address() + at);
        }
        file.write(start + offset, stored.address(), length);
    }
}
