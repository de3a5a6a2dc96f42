package dev.stardust.chunk.offline;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.format.BuildStep;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;

/**
 * The catalog entry of an image in a local store.
 *
 * @param name the image's name
 * @param manifest the root id of its manifest, in hex
 * @param sizeBytes its size, holes included
 * @param sha256 the SHA-256 of the whole image, in hex; empty if not requested
 * @param kind {@link #DISK} or {@link #FILES}
 * @param origin its source; null if an older version imported it
 */
public record ImageRecord(String name, String manifest, long sizeBytes, String sha256, String kind, Origin origin) {
    /** A disk. */
    public static final String DISK = "disk";

    /** A tree of files. */
    public static final String FILES = "files";

    /** Records from versions without {@code kind} describe disks. */
    public ImageRecord {
        kind = kind == null ? DISK : kind;
    }

    /** Creates a record without an origin. */
    public ImageRecord(String name, String manifest, long sizeBytes, String sha256, String kind) {
        this(name, manifest, sizeBytes, sha256, kind, null);
    }

    /**
     * The source from which an image was imported.
     *
     * @param made the import time, in ISO 8601
     * @param steps a container image's build history, oldest first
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
