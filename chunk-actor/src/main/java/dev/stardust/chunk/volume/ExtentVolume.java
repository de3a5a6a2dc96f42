package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.IOException;
import java.util.Objects;

/**
 * The base class of read-only disks that consist of extents. Subclasses provide each extent's bytes, and gaps read as
 * zeros.
 */
abstract class ExtentVolume extends ReadOnlyVolume {
    private final Extents extents;

    ExtentVolume(Extents extents) {
        this.extents = extents;
    }

    /**
     * Returns the address of extent {@code i}'s bytes, valid until the next call. Called with this volume's lock held.
     */
    abstract long address(int i) throws IOException;

    /**
     * Requests the chunks of a range that are not on this host.
     *
     * @param first the range's first extent
     * @throws ChunksAwaitedException if any chunk is missing
     */
    void require(int first, long offset, long end) throws ChunksAwaitedException {}

    /** Copies a part of extent {@code i}. Called with this volume's lock held. */
    void copy(int i, int from, long address, int length) throws IOException {
        NativeBuffer.copy(address(i) + from, address, length);
    }

    /** Called after each successful read, with this volume's lock held. */
    void onRead(long offset, int length) {}

    Extents extents() {
        return extents;
    }

    @Override
    public final long sizeBytes() {
        return extents.sizeBytes();
    }

    @Override
    public final long extent(long offset, long length) {
        Objects.checkFromIndexSize(offset, /* size= */ length, /* length= */ sizeBytes());
        int i = extents.firstEndingAfter(offset);
        long start = i < extents.count() ? extents.offset(i) : sizeBytes();
        return start > offset
                ? -Math.min(length, start - offset)
                : Math.min(length, start + extents.length(i) - offset);
    }

    @Override
    public final synchronized void read(long offset, long address, int length) throws IOException {
        Objects.checkFromIndexSize(offset, /* size= */ length, /* length= */ sizeBytes());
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
