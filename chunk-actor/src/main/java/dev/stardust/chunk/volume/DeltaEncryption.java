package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.crypto.FileKey;
import dev.stardust.chunk.store.HoleFinder;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.Objects;
import java.util.function.BooleanSupplier;

/**
 * Converts a plain delta file: writes an encrypted copy next to it, and renames the copy over it. After a crash the
 * file is complete, in one form or the other. Deleting the copy cancels the conversion, also from another process. Not
 * thread safe.
 */
public final class DeltaEncryption implements AutoCloseable {
    /** The end of a copy's file name. */
    public static final String SUFFIX = ".encrypting";

    private static final int BUFFER_BYTES = 128 << 10;

    /** The guest waits while this much is copied and synced. */
    private static final int STEP_BYTES = 4 << 20;

    private final Path path;
    private final NativeFile plain;
    private final HoleFinder holes = new HoleFinder();
    private final NativeFile copy;
    private final Object copyId;
    private final EncryptedData data;
    private final DeltaFormat.Header header;
    private final long sizeBytes;
    private final long start;
    private final NativeBuffer buffer = new NativeBuffer(BUFFER_BYTES);
    private final Headroom headroom = new Headroom();

    /** The disk offset up to which the copy is complete. */
    private long copied;

    private long uncopiedBytes;
    private IOException failure;
    private boolean committed;

    /** The caller holds a lock on {@code plain}. */
    DeltaEncryption(Path path, NativeFile plain) throws IOException {
        this.path = path;
        this.plain = plain;

        FileKey key = FileKey.forNew(path).orElseThrow(() -> new IOException("there is no key to encrypt " + path));
        header = DeltaFormat.header(plain).withKey(key);
        sizeBytes = header.sizeBytes();
        uncopiedBytes = plain.dataBytes();
        start = header.dataPosition();
        cancel(path);
        copy = NativeFile.create(copyOf(path));
        try {
            copyId = id(copyOf(path));
            DeltaFormat.writeHeader(copy, header);
            data = new EncryptedData(copy, start, key.resolve(path));
        } catch (IOException e) {
            copy.close();
            throw e;
        }
    }

    /** Returns whether a delta file is not encrypted. */
    public static boolean isPlain(Path delta) throws IOException {
        return DeltaFormat.header(delta).key() == null;
    }

    /** Returns about how much of a plain delta file remains to be encrypted; at least 1. */
    public static long remainingBytes(Path delta) throws IOException {
        return Math.max(1, allocatedBytes(delta) - allocatedBytes(copyOf(delta)));
    }

    private static long allocatedBytes(Path path) throws IOException {
        try {
            return DiskUsage.allocatedBytes(path);
        } catch (NoSuchFileException e) {
            return 0;
        }
    }

    /**
     * Encrypts a delta file that has no writer. The file is not locked during the copy: a writer that opens it cancels
     * the conversion.
     *
     * @return false if the file has a writer, or the conversion was cancelled
     */
    public static boolean encryptUnused(Path delta, BooleanSupplier cancelled) throws IOException {
        try (NativeFile plain = NativeFile.openRead(delta)) {
            DeltaEncryption conversion;
            try (NativeFile lock = NativeFile.openRead(delta)) {
                if (!lock.tryLockShared() || !isPlain(delta)) {
                    return !isPlain(delta);
                }
                conversion = new DeltaEncryption(delta, plain);
            }
            try (conversion) {
                while (conversion.copySome()) {
                    if (cancelled.getAsBoolean() || !conversion.ownsCopy()) {
                        return false;
                    }
                }
                if (!plain.tryLockShared() || !conversion.ownsCopy() || !isPlain(delta)) {
                    return false;
                }
                NativeFile encrypted = conversion.commit();
                try (encrypted) {
                    NativeFile.syncDirectory(delta.getParent());
                }
                return true;
            }
        }
    }

    /** Cancels any conversion of a delta file. Call it before that file is written, replaced or deleted. */
    public static void cancel(Path delta) throws IOException {
        Files.deleteIfExists(copyOf(delta));
    }

    private static Path copyOf(Path delta) {
        return delta.resolveSibling(delta.getFileName() + SUFFIX);
    }

    private static Object id(Path file) throws IOException {
        return Files.readAttributes(file, BasicFileAttributes.class).fileKey();
    }

    private boolean ownsCopy() throws IOException {
        try {
            return Objects.equals(copyId, id(copyOf(path)));
        } catch (NoSuchFileException e) {
            return false;
        }
    }

    /** Copies the next data, and returns whether more remains. */
    boolean copySome() throws IOException {
        if (failure != null) {
            throw failure;
        }
        headroom.check(copy, Math.max(0, uncopiedBytes)); // A copy that cannot finish must not take the guests' space.

        for (long budget = STEP_BYTES; budget > 0 && copied < sizeBytes; ) {
            copied = Math.min(sizeBytes, plain.nextData(start + copied) - start);
            if (copied < sizeBytes) {
                long end =
                        Math.min(sizeBytes, Math.min(holes.nextHole(plain, start + copied) - start, copied + budget));
                copyRange(copied, end);
                budget -= end - copied;
                uncopiedBytes -= end - copied;
                copied = end;
            }
        }
        copy.sync();
        return copied < sizeBytes;
    }

    private void copyRange(long from, long to) throws IOException {
        for (long at = from; at < to; at += BUFFER_BYTES) {
            int n = (int) Math.min(BUFFER_BYTES, to - at);
            plain.read(start + at, buffer.address(), n);
            data.write(at, buffer.address(), n);
        }
    }

    /** Repeats a change of the plain file in the copy. A failure fails the conversion, and not the guest's write. */
    void changed(long offset, long length, boolean zeroed) {
        long end = Math.min(copied, offset + length);
        try {
            if (zeroed) {
                holes.reset();
                data.zero(offset, end - offset);
            } else {
                copyRange(offset, end);
            }
        } catch (IOException e) {
            failure = e;
        }
    }

    /** Replaces the plain file, and returns the new one, locked. The caller syncs the directory before any write. */
    NativeFile commit() throws IOException {
        for (int page = 0; page < DeltaFormat.mapPages(sizeBytes); page++) {
            copyMapPage(header.mapPosition(page, 0));
            copyMapPage(header.mapPosition(page, 1));
        }
        copy.sync();
        if (!copy.tryLock() || !ownsCopy()) {
            throw new IOException("the encryption of " + path + " was cancelled");
        }
        AtomicWrite.to(path).publish(copyOf(path));
        committed = true;
        return copy;
    }

    private void copyMapPage(long position) throws IOException {
        plain.read(position, buffer.address(), DeltaFormat.PAGE_BYTES);
        if (!NativeBuffer.isZero(buffer.address(), DeltaFormat.PAGE_BYTES)) {
            copy.write(position, buffer.address(), DeltaFormat.PAGE_BYTES);
        }
    }

    DeltaFormat.Header header() {
        return header;
    }

    DeltaData data() {
        return data;
    }

    /** Deletes the copy, unless it was committed. */
    @Override
    public void close() throws IOException {
        if (!committed) {
            try (copy) {
                if (ownsCopy()) {
                    cancel(path);
                }
            }
        }
    }
}
