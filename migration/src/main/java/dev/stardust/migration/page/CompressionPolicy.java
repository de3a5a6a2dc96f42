package dev.stardust.migration.page;

import java.util.concurrent.TimeUnit;

/**
 * Decides whether compression shortens a transfer, from the measured speeds of the link and the compressor. It decides
 * again after each interval. Not thread-safe.
 */
final class CompressionPolicy {
    static final long INTERVAL_NS = TimeUnit.MILLISECONDS.toNanos(100);

    /** The target decompresses on one thread, which is only this much faster than one thread compresses. */
    private static final double TARGET_SPEED = 2.5;

    /** A difference in speed below this factor counts as noise. */
    private static final double MARGIN = 1.1;

    private static final int FIRST_REST = 2;
    private static final int LONGEST_REST = 64;

    /** After this many intervals in which the link was mostly idle, it is measured again. It may have become faster. */
    private static final int LINK_CHECK_INTERVALS = 20;

    /** Time that compression has saved offsets later slow intervals, up to this limit. */
    private static final long MAX_SAVED_NS = 10 * INTERVAL_NS;

    private final double parallelism;
    private boolean compresses;
    private boolean wantsSample;

    // Speeds are in uncompressed bytes per nanosecond, and 0 until they are measured.
    private double compressorSpeed;
    private double plainSpeed;

    /** The speed with compression in the previous interval, if that was too low to continue; otherwise 0. */
    private double rejectedSpeed;

    /** The intervals until compression is tried again, and their number after the next failed attempt. */
    private int rest;

    private int nextRest = FIRST_REST;

    private double savedNs;

    private int unblocked;

    private boolean measuring;
    private long startNs;
    private long bytes;
    private long blockedNs;

    /** @param threads the number of threads that can compress at the same time */
    CompressionPolicy(int threads) {
        parallelism = Math.min(threads, TARGET_SPEED);
    }

    boolean compresses() {
        return compresses;
    }

    /** Whether the next frame should be compressed anyway, to measure the compressor. */
    boolean wantsSample() {
        return wantsSample;
    }

    /** Records the time that one thread took to shrink a frame to {@code resultBytes}. */
    void compressed(long plainBytes, long resultBytes, long ns) {
        double speed = (double) plainBytes / Math.max(1, ns);
        compressorSpeed = compressorSpeed == 0 || wantsSample ? speed : 0.9 * compressorSpeed + 0.1 * speed;
        if (wantsSample) {
            wantsSample = false;
            compresses = compressorSpeed * parallelism > plainSpeed * MARGIN && plainBytes > resultBytes * MARGIN;
            measuring = false;
        }
    }

    /** Records a frame, for which the link took {@code linkNs}. */
    void sent(long plainBytes, long linkNs, long nowNs) {
        if (!measuring) {
            startInterval(nowNs);
            return;
        }
        bytes += plainBytes;
        blockedNs += linkNs;
        long elapsedNs = nowNs - startNs;
        if (elapsedNs >= INTERVAL_NS) {
            decide(elapsedNs);
            startInterval(nowNs);
        }
    }

    /** Records a wait for the link between two frames. */
    void waited(long ns) {
        blockedNs += ns;
    }

    /** Drops the current interval, because the sender is about to wait for something else. */
    void idle() {
        wantsSample = false; // The next frame may belong to the last round, in which the guest is paused.
        measuring = false;
    }

    private void startInterval(long nowNs) {
        measuring = true;
        startNs = nowNs;
        bytes = 0;
        blockedNs = 0;
    }

    private void decide(long elapsedNs) {
        double speed = (double) bytes / elapsedNs;
        boolean linkIsLimit = 2 * blockedNs > elapsedNs;
        if (compresses) {
            double balanceNs = savedNs + bytes * MARGIN / plainSpeed - elapsedNs;
            savedNs = Math.max(0, Math.min((double) MAX_SAVED_NS, balanceNs));
            nextRest = balanceNs >= MAX_SAVED_NS ? FIRST_REST : nextRest;
            // The link or the data may have changed instead, so the next interval measures the link again.
            rejectedSpeed = balanceNs < 0 ? speed : 0;
            unblocked = linkIsLimit ? 0 : unblocked + 1;
            compresses = rejectedSpeed == 0 && unblocked < LINK_CHECK_INTERVALS;
            return;
        }
        plainSpeed = speed;
        unblocked = 0;
        if (rejectedSpeed > 0 && rejectedSpeed * MARGIN < speed) {
            rest = nextRest;
            nextRest = Math.min(LONGEST_REST, 2 * nextRest);
        } else if (rest > 0) {
            rest--;
        }
        rejectedSpeed = 0;
        wantsSample = linkIsLimit && rest == 0;
    }
}
