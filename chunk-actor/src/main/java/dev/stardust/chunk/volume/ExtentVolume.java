package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Objects;

/**
 * The base class of read-only disks that consist of extents. Subclasses provide each extent's bytes, and gaps read as
 * zeros.
 */
public abstract class ExtentVolume extends ReadOnlyVolume {
    private final Extents extents;

    ExtentVolume(Extents extents) {
        this.extents = extents;
    }

    /**
     * Requests the chunks of a range that are not on this host.
     *
     * @param first the range's first extent
     * @throws ChunksAwaitedException if any chunk is missing
     */
    void require(int first, long offset, long end) throws ChunksAwaitedException {}

    /** Copies a part of extent {@code i}. */
    abstract void copy(int i, int from, long address, int length) throws IOException;

    /** Called after each successful read. */
    void onRead(long offset, int length) {}

    Extents extents() {
        return extents;
    }

    @Override
    public final long sizeBytes() {
        return extents.sizeBytes();
    }

    @Override
    public final long extent(long offset, long length) throws IOException {
        Objects.checkFromIndexSize(offset, /* size= */ length, /* length= */ sizeBytes());
        try {
            int i = extents.firstEndingAfter(offset);
            long start = i < extents.count() ? extents.offset(i) : sizeBytes();
            return start > offset
                    ? -Math.min(length, start - offset)
                    : Math.min(length, start + extents.length(i) - offset);
        } catch (UncheckedIOException e) {
            throw new IOException(e.getMessage(), e.getCause());
        }
    }

    @Override
    public synchronized void read(long offset, long address, int length) throws IOException {
        readExtents(offset, address, length);
    }

    /** Reads without this volume's lock, for a subclass whose methods are thread safe. */
    final void readExtents(long offset, long address, int length) throws IOException {
        Objects.checkFromIndexSize(offset, /* size= */ length, /* length= */ sizeBytes());
        try {
            copyExtents(offset, address, length);
        } catch (UncheckedIOException e) {
            throw new IOException(e.getMessage(), e.getCause());
        }
    }

    private void copyExtents(long offset, long address, int length) throws IOException {
        long end = offset + length;
        long at = offset;
        int first = extents.firstEndingAfter(offset);
        require(first, offset, end);
        for (int i = first; at < end; i++) {
            long start = i < extents.count() ? Math.min(end, extents.offset(i)) : end;
            if (start > at) {
                NativeBuffer.zero(address + (at - offset), start - at);
                at = start;
            }
            if (at < end) {
                long n = Math.min(end, extents.offset(i) + extents.length(i)) - at;
                copy(i, (int) (at - extents.offset(i)), address + (at - offset), (int) n);
                at += n;
            }
        }
        onRead(offset, length);
    }
}
