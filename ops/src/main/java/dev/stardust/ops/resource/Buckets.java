package dev.stardust.ops.resource;

import java.util.List;
import java.util.Map;

/**
 * The API operations for S3 buckets: backups with all data, and the buckets that the cluster uses. A URL has the form
 * {@code s3://BUCKET/PREFIX?endpoint=URL} or {@code s3://BUCKET/PREFIX?region=REGION}. The nodes have the credentials.
 */
public final class Buckets {
    public static final Operation<BackupRequest, BackupResult> BACKUP = Operation.post(
                    "/cluster/backups",
                    BackupRequest.class,
                    BackupResult.class,
                    "Back up the cluster with its data to a bucket. Only chunks that the bucket lacks are uploaded.")
            .asJob();
    public static final Operation<Void, StoredBackup[]> BACKUPS = Operation.get(
                    "/cluster/backups", StoredBackup[].class, "List the backups in the bucket ?url=URL, oldest first.")
            .withParameter("url", String.class);
    public static final Operation<Void, Named> REMOVE_BACKUP = Operation.delete(
                    "/cluster/backups/{backup}",
                    Named.class,
                    "Delete one of this cluster's backups from the bucket ?url=URL. Garbage collection frees its data.")
            .withParameter("url", String.class);
    public static final Operation<RestoreRequest, RestoreResult> RESTORE = Operation.post(
                    "/cluster/restore",
                    RestoreRequest.class,
                    RestoreResult.class,
                    "Restore a backup from a bucket into this cluster. Unless 'confirmed' is true, only report what"
                            + " would be restored.")
            .asJob();
    public static final Operation<Void, UsedBucket[]> LIST =
            Operation.get("/cluster/buckets", UsedBucket[].class, "List the buckets that the cluster uses.");
    public static final Operation<DetachRequest, Named> DETACH = Operation.post(
                    "/cluster/buckets/detach",
                    DetachRequest.class,
                    Named.class,
                    "Download the chunks that only a bucket may have, and stop using the bucket.")
            .asJob()
            .withoutGcHold();

    private Buckets() {}

    /** With {@code partial}, objects that cannot be read are skipped instead of failing the backup. */
    public record BackupRequest(@Needed String url, boolean partial) {}

    /** A finished backup. {@code bytes} is the stored size of all its data. */
    public record BackupResult(String name, long bytes, long uploadedBytes, List<String> warnings) {}

    /** A backup in a bucket. Its name is its start time in UTC, and {@code cluster} is the id of its cluster. */
    public record StoredBackup(String name, String cluster, boolean encrypted) {}

    /**
     * A request to restore a backup.
     *
     * @param backup the backup's name; missing for the latest
     * @param download whether the job lasts until all data is downloaded
     * @param allowUnencrypted whether an encrypted cluster accepts an unencrypted backup, which is not authenticated
     */
    public record RestoreRequest(
            @Needed String url, String backup, boolean confirmed, boolean download, boolean allowUnencrypted) {}

    /** The result or preview of a restore. {@code counts} has the number of images, volumes and so on. */
    public record RestoreResult(String name, String cluster, Map<String, Integer> counts, List<String> warnings) {}

    /**
     * A bucket that the cluster uses.
     *
     * @param name the bucket's URL
     * @param role {@code backup}, {@code tier}, {@code detaching} or {@code restoring}
     * @param percent the progress of the download; missing if there is none
     * @param problem as the responding node sees it; empty if there is none
     */
    public record UsedBucket(String name, String role, Integer percent, String problem) {}

    /** With {@code force}, nothing is downloaded, and the chunks that only the bucket has are lost. */
    public record DetachRequest(@Needed String url, boolean force) {}
}
