package dev.stardust.migration.core;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;

/**
 * The statistics of one completed copy round of a live migration.
 *
 * @param round the round's number, from 1
 * @param scannedPages dirty pages examined
 * @param sentPages pages sent with their content
 * @param zeroPages zero pages, sent as a marker or skipped
 * @param basePages pages equal to the base that the target has, sent as a marker or skipped
 * @param samePages pages sent as a reference to another page that the target has
 * @param unchangedPages dirty pages whose content the target already has
 * @param diskBlocks 4 KiB disk blocks sent
 * @param wireBytes the total size of the round's frames
 * @param micros the round's duration
 * @param dirtyPages pages and disk blocks that were dirty at the end, which the next round must send
 */
@RunsIn(BOTH)
public record RoundStats(
        int round,
        long scannedPages,
        long sentPages,
        long zeroPages,
        long basePages,
        long samePages,
        long unchangedPages,
        long diskBlocks,
        long wireBytes,
        long micros,
        long dirtyPages) {
    /** Returns these statistics with bytes that have crossed the link on another stream. */
    public RoundStats plusBytes(long more) {
        return new RoundStats(
                round,
                scannedPages,
                sentPages,
                zeroPages,
                basePages,
                samePages,
                unchangedPages,
                diskBlocks,
                wireBytes + more,
                micros,
                dirtyPages);
    }
}
