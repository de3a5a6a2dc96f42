package dev.stardust.migration.page;

/**
 * The page and byte counts of a {@link PageEncoder} for one migration round.
 *
 * @param scannedPages dirty pages examined
 * @param sentPages pages sent with their content
 * @param zeroPages zero pages, sent as a marker or skipped because the target's page is zero
 * @param basePages pages equal to the base, sent as a marker or skipped because the target's page is the base's
 * @param samePages pages sent as a reference to another page
 * @param unchangedPages pages skipped because the target has the same content
 * @param diskBlocks disk blocks sent
 * @param wireBytes the total size of all frames
 */
public record RoundCounts(
        long scannedPages,
        long sentPages,
        long zeroPages,
        long basePages,
        long samePages,
        long unchangedPages,
        long diskBlocks,
        long wireBytes) {}
