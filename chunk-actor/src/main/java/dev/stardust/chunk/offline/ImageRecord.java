package dev.stardust.chunk.offline;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.BuildStep;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;

/**
 * An image of a local store.
 *
 * @param name its name
 * @param manifest the root id of its manifest, in hex
 * @param sizeBytes its size, holes included
 * @param sha256 SHA-256 of the whole image, in hex; empty if it was not asked for
 * @param kind what it is: {@link #DISK} or {@link #FILES}
 * @param origin what it was made of, or null if an older version made it
 */
public record ImageRecord(String name, String manifest, long sizeBytes, String sha256, String kind, Origin origin) {
    /** A disk. */
    public static final String DISK = "disk";

    /** A tree of files. */
    public static final String FILES = "files";

    /** Records of before there were others are of disks. */
    public ImageRecord {
        kind = kind == null ? DISK : kind;
    }

    /** One that does not tell what it was made of. */
    public ImageRecord(String name, String manifest, long sizeBytes, String sha256, String kind) {
        this(name, manifest, sizeBytes, sha256, kind, null);
    }

    /**
     * What an image was made of.
     *
     * @param made when, as of ISO 8601
     * @param steps in which that of a container was built, the oldest first
     */
    public record Origin(String source, String made, List<BuildStep> steps) {
        static Origin now(String source, List<BuildStep> steps) {
            return new Origin(
                    source, Instant.now().truncatedTo(ChronoUnit.SECONDS).toString(), steps);
        }
    }

    /** The root id of its manifest. */
    ChunkId root() {
        return ChunkId.ofHex(manifest);
    }
}
