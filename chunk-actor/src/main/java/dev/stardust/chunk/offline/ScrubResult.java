package dev.stardust.chunk.offline;

import dev.stardust.chunk.store.ScrubReport;
import java.util.List;
import java.util.stream.Stream;

/**
 * The result of a scrub (integrity check) of a local store.
 *
 * @param report the totals and the damaged records
 * @param images the images affected by damage that this or an earlier scrub found
 * @param volumes the affected volumes
 */
public record ScrubResult(ScrubReport report, List<Touched> images, List<Touched> volumes) {
    /**
     * An image or volume that has, or had, missing chunks.
     *
     * @param name its name
     * @param mended the ids of the chunks that were restored from the replica
     * @param missing the ids of the lost chunks; importing the same data again restores them
     */
    public record Touched(String name, List<String> mended, List<String> missing) {}

    /** Whether something that an image or a volume needs is lost. */
    public boolean lost() {
        return Stream.concat(images.stream(), volumes.stream())
                .anyMatch(each -> !each.missing().isEmpty());
    }
}
