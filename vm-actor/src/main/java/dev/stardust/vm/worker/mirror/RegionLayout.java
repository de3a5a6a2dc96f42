package dev.stardust.vm.worker.mirror;

/**
 * Divides a disk into regions, which have one dirty bit each, and regions into pieces, which have one digest each.
 *
 * @param piecesPerRegion at most 64
 */
public record RegionLayout(int pieceBytes, int piecesPerRegion) {
    /** Regions of 4 MiB with pieces of 64 KiB. Files and messages depend on it. */
    public static final RegionLayout STANDARD = new RegionLayout(64 << 10, 64);

    public static final int DIGEST_BYTES = 16;

    public long regionBytes() {
        return (long) pieceBytes * piecesPerRegion;
    }

    public int regionOf(long offset) {
        return Math.toIntExact(offset / regionBytes());
    }

    /** Returns the number of regions that this many bytes touch, from the start of the disk. */
    public int regions(long sizeBytes) {
        return regionOf(sizeBytes + regionBytes() - 1);
    }

    /** Returns the most bytes that one write or repair carries. */
    public int messageBytes() {
        return pieceBytes * Math.max(1, piecesPerRegion / 4);
    }

    /** Returns the most written bytes that may be on their way to the standbys. */
    public long windowBytes() {
        return regionBytes();
    }
}
