package dev.stardust.chunk.volume;

/** The offsets and lengths of a disk's chunks, ascending and without overlaps. Gaps read as zeros. */
interface Extents {
    /** Size of the disk in bytes. */
    long sizeBytes();

    /** Number of extents. */
    int count();

    /** Where extent {@code i} starts, in bytes. */
    long offset(int i);

    /** Bytes of extent {@code i}, 1 to 65536. */
    int length(int i);

    /** Whether the chunk of extent {@code i} can be read. */
    default boolean isHere(int i) {
        return true;
    }

    /** The first extent that ends after {@code offset}; {@link #count()} when there is none. */
    int firstEndingAfter(long offset);
}
