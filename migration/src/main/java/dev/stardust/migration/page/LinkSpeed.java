package dev.stardust.migration.page;

/** Compares the speed of a link with that of compression. Not thread-safe. */
final class LinkSpeed {
    /** Older measurements fade over this many bytes. The transport's buffers hide the link's speed for fewer. */
    private static final double MEMORY_BYTES = 32 << 20;

    /** The first frames say little, because they also measure the start of the stream. */
    private static final double MIN_BYTES = 1 << 20;

    /** Compression about halves a frame, and so saves half of its time on the link. */
    private static final double SAVED_SHARE = 0.5;

    private static final double SMOOTHING = 0.05;

    /** A slow core, until the first measurement. */
    private double compressNsPerByte = 8;

    private double linkNs;
    private double linkBytes;

    /** Records the time that the link took for some bytes, or a wait without bytes. */
    void sent(long bytes, long ns) {
        double kept = Math.exp(-bytes / MEMORY_BYTES);
        linkBytes = linkBytes * kept + bytes;
        linkNs = linkNs * kept + ns;
    }

    /** Records the time that one thread took for a whole frame. */
    void compressed(long plainBytes, long ns) {
        compressNsPerByte += SMOOTHING * ((double) ns / plainBytes - compressNsPerByte);
    }

    /** Whether even one frame arrives sooner if it is compressed first. */
    boolean isSlow() {
        return SAVED_SHARE * linkNsPerByte() > compressNsPerByte;
    }

    /** Whether this many compressors together process more bytes than the link. */
    boolean isSlowerThan(int compressors) {
        return linkNsPerByte() * compressors > compressNsPerByte;
    }

    private double linkNsPerByte() {
        return linkNs / Math.max(MIN_BYTES, linkBytes);
    }
}
