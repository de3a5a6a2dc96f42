package dev.stardust.ops.resource;

import com.fasterxml.jackson.annotation.JsonInclude;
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
                    "Back up the cluster with its data to a bucket. Only chunks that the bucket lacks are uploaded."
                            + " The job fails after it has stored the backup if a writable bind is not in 'excludedBinds'.")
            .asJob();
    public static final Operation<Void, StoredBackup[]> BACKUPS = Operation.get(
                    "/cluster/backups", StoredBackup[].class, "List the backups in the bucket ?url=URL, oldest first.")
            .withParameter("url", String.class);
    public static final Operation<Void, Named> REMOVE_BACKUP = Operation.delete(
                    "/cluster/backups/{backup}",
                    Named.class,
                    "Delete one of this cluster's backups from the bucket ?url=URL. Garbage collection frees its data.")
            .withParameter("url", String.class);
    public static final Operation<Void, Schedule> SCHEDULE =
            Operation.get("/cluster/backup-schedule", Schedule.class, "Get the backup schedule and its last result.");
    public static final Operation<ScheduleRequest, Schedule> SET_SCHEDULE = Operation.post(
                    "/cluster/backup-schedule",
                    ScheduleRequest.class,
                    Schedule.class,
                    "Back up the cluster to a bucket at an interval, and remove old scheduled backups.")
            .withoutGcHold();
    public static final Operation<Void, Schedule> REMOVE_SCHEDULE = Operation.delete(
                    "/cluster/backup-schedule",
                    Schedule.class,
                    "Turn scheduled backups off. Existing backups are kept.")
            .withoutGcHold();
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

    /**
     * A request for a backup.
     *
     * @param partial whether objects that cannot be read are skipped instead of failing the backup
     * @param verify whether all data is read back from the bucket, and uploaded again if it is damaged
     * @param excludedBinds the host paths of the writable binds whose data a complete backup may lack
     */
    public record BackupRequest(
            @Needed String url,
            boolean partial,
            boolean verify,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> excludedBinds) {
        public BackupRequest {
            excludedBinds = excludedBinds == null ? List.of() : List.copyOf(excludedBinds);
        }
    }

    /**
     * The settings of scheduled backups. {@code partial}, {@code verify} and {@code excludedBinds} are as in {@link BackupRequest}.
     *
     * @param everyS the interval in seconds
     * @param keepLast the number of latest backups to keep; 0 or missing for 7
     * @param keepDaily also keeps the latest backup of each of this many days in UTC
     */
    public record ScheduleRequest(
            @Needed String url,
            @Needed Integer everyS,
            int keepLast,
            int keepDaily,
            boolean partial,
            boolean verify,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> excludedBinds) {
        public ScheduleRequest {
            excludedBinds = excludedBinds == null ? List.of() : List.copyOf(excludedBinds);
        }
    }

    /**
     * The state of scheduled backups.
     *
     * @param settings missing if there is no schedule
     * @param next when the next backup is due, in ISO 8601; missing if there is no schedule
     * @param latest the name of the cluster's latest complete backup, scheduled or not; missing if there is none
     * @param problem why the last scheduled backup failed, or why the backups are incomplete; otherwise empty
     */
    public record Schedule(ScheduleRequest settings, String next, String latest, String problem) {}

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
     * @param check whether a preview also checks that the bucket has all data and that the hosts have space for it
     * @param only the part to restore; missing for the whole backup
     */
    public record RestoreRequest(
            @Needed String url,
            String backup,
            boolean confirmed,
            boolean download,
            boolean allowUnencrypted,
            boolean check,
            RestoreSelection only) {}

    /**
     * One volume or one deployment of a backup.
     *
     * @param name the name that it gets; missing for its own
     */
    public record RestoreSelection(String volume, String deployment, String name) {}

    /**
     * The result or preview of a restore.
     *
     * @param counts the number of images, volumes and so on
     * @param problems in a preview, why the restore would fail in part
     */
    public record RestoreResult(
            String name, String cluster, Map<String, Integer> counts, List<String> warnings, List<String> problems) {
        public RestoreResult {
            problems = problems == null ? List.of() : problems;
        }
    }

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
