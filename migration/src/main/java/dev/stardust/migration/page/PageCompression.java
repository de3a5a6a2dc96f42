package dev.stardust.migration.page;

/** The compression of memory pages in a live migration. A frame skips any method that does not shrink it enough. */
public enum PageCompression {
    /** No compression. */
    NONE,
    /** Omits all-zero 64-byte lines, at almost no CPU cost. */
    LINES,
    /**
     * Omits all-zero lines and compresses the rest with zstd level 1. Suits links that are slower than one CPU core can
     * compress.
     */
    ZSTD
}
