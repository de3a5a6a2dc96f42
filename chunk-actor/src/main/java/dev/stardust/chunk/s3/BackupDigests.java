package dev.stardust.chunk.s3;

import java.io.IOException;

/**
 * The digests of the plain backups that this cluster wrote, kept outside the bucket. Encryption also authenticates a
 * backup, so only these backups may be encrypted later. Methods block.
 */
public interface BackupDigests {
    /** Returns a backup's digest, or an empty string. */
    String digestOf(String backup) throws IOException;

    /** Records a backup's digest. An empty string removes it. */
    void setDigest(String backup, String digest) throws IOException;
}
