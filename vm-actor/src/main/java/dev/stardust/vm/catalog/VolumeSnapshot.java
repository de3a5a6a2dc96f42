package dev.stardust.vm.catalog;

import java.time.Instant;
import java.time.temporal.ChronoUnit;

/**
 * What was in a volume at one moment; the value of the registry key {@code volume-snapshots/VOLUME@NAME}.
 *
 * @param content id of its manifest, hex
 * @param made when, as of ISO 8601
 */
public record VolumeSnapshot(String content, int sizeMib, String made) {
    /** One of this moment. */
    public static VolumeSnapshot now(String content, int sizeMib) {
        return new VolumeSnapshot(
                content, sizeMib, Instant.now().truncatedTo(ChronoUnit.MILLIS).toString());
    }
}
