package dev.stardust.migration.page;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

/** Sends frames over simulated links. Speeds are in MB/s. */
final class CompressionPolicyTest {
    private static final long FRAME_BYTES = 100_000;
    private static final double COMPRESSOR = 300;

    private final CompressionPolicy policy = new CompressionPolicy(2);
    private long nowNs;
    private double ratio = 0.3;

    private static long nsFor(double bytes, double speed) {
        return Math.round(bytes * 1000 / speed);
    }

    /**
     * Sends for ten seconds, and returns the share of the data that was compressed.
     *
     * @param source how fast the encoder produces frames
     * @param decompressor the most that the target can take with compression
     */
    private double send(double link, double source, double decompressor) {
        int frames = 0;
        int compressed = 0;
        for (long endNs = nowNs + 100 * CompressionPolicy.INTERVAL_NS; nowNs < endNs; frames++) {
            long workNs = nsFor(FRAME_BYTES, source);
            long linkNs = nsFor(FRAME_BYTES, link);
            if (policy.compresses() || policy.wantsSample()) {
                compressed++;
                policy.compressed(FRAME_BYTES, Math.round(FRAME_BYTES * ratio), nsFor(FRAME_BYTES, COMPRESSOR));
                workNs = Math.max(workNs, nsFor(FRAME_BYTES, 2 * COMPRESSOR));
                linkNs = Math.max(nsFor(FRAME_BYTES * ratio, link), nsFor(FRAME_BYTES, decompressor));
            }
            nowNs += Math.max(workNs, linkNs);
            policy.sent(FRAME_BYTES, Math.max(0, linkNs - workNs), nowNs);
        }
        return (double) compressed / frames;
    }

    @Test
    void compressesOnALinkThatIsSlowerThanTheCompressors() {
        assertTrue(send(12, 2_000, 1_000) > 0.98);
        assertTrue(send(120, 2_000, 1_000) > 0.98);
    }

    @Test
    void onlySamplesOnALinkThatIsFasterThanTheCompressors() {
        assertTrue(send(900, 5_000, 1_000) < 0.002);
    }

    @Test
    void onlySamplesDataThatDoesNotShrink() {
        ratio = 1;
        assertTrue(send(120, 2_000, 1_000) < 0.01);
        ratio = 0.3;
        assertTrue(send(120, 2_000, 1_000) > 0.98);
    }

    @Test
    void doesNotCompressWhileTheEncoderIsTheLimit() {
        assertEquals(0, send(120, 100, 1_000));
    }

    @Test
    void backsOffWhenTheTargetDecompressesMoreSlowlyThanTheLinkCarries() {
        assertTrue(send(200, 2_000, 100) < 0.05);
    }

    @Test
    void keepsCompressingThroughAStallOfTheTarget() {
        send(100, 2_000, 1_000);
        for (int stall = 0; stall < 5; stall++) {
            nowNs += 3 * CompressionPolicy.INTERVAL_NS;
            policy.sent(FRAME_BYTES, 3 * CompressionPolicy.INTERVAL_NS, nowNs);
            assertTrue(policy.compresses(), "after stall " + stall);
            send(100, 2_000, 1_000);
        }
    }

    @Test
    void followsALinkThatSlowsDown() {
        send(900, 5_000, 1_000);
        assertTrue(send(100, 5_000, 1_000) > 0.95);
        assertTrue(send(10, 5_000, 1_000) > 0.95);
    }

    @Test
    void stopsCompressingOnALinkThatHasBecomeFast() {
        send(100, 5_000, 1_000);
        assertTrue(send(1_500, 5_000, 1_000) < 0.1);
    }
}
