package dev.stardust.chunk.s3;

import dev.stardust.chunk.manifest.Sha256;

/**
 * A repository that the cluster uses, as recorded in the cluster state.
 *
 * @param cluster the id of the cluster that wrote the repository
 * @param backup the name of the backup that is being restored; otherwise empty
 * @param downloaded the number of chunks that have been copied to the hosts
 * @param total the number of chunks to copy; 0 if it is not known yet
 */
public record BucketEntry(Role role, String url, String cluster, String backup, long downloaded, long total) {
    public enum Role {
        /** Holds only backups. */
        BACKUP,
        /** Is or was the L4 of a host, so it may have the only copies of chunks. It may also hold backups. */
        TIER,
        /** A former tier whose chunks are being downloaded. */
        DETACHING,
        /** Holds a restored backup whose chunks are being downloaded. It is only read. */
        RESTORING
    }

    public BucketEntry(Role role, String url, String cluster, String backup) {
        this(role, url, cluster, backup, 0, 0);
    }

    boolean isSource() {
        return role != Role.BACKUP;
    }

    public boolean isDownloading() {
        return role == Role.DETACHING || role == Role.RESTORING;
    }

    BucketEntry withProgress(long done, long all) {
        return new BucketEntry(role, url, cluster, backup, done, all);
    }

    /** Returns a name that stays the same when the role or the progress changes. */
    String name() {
        return Sha256.of(url + " " + cluster + " " + backup);
    }

    String encode() {
        return String.join(" ", role.name(), url, cluster, backup, Long.toString(downloaded), Long.toString(total));
    }

    static BucketEntry decode(String text) {
        String[] fields = text.split(" ");
        return new BucketEntry(
                Role.valueOf(fields[0]),
                fields[1],
                fields[2],
                fields[3],
                Long.parseLong(fields[4]),
                Long.parseLong(fields[5]));
    }
}
