package dev.stardust.vm.catalog;

import java.util.List;

/**
 * One value of a secret, under the cluster state key {@code secret-versions/NAME@VERSION}. It never changes, apart from {@code usedMs}.
 * Internal: not part of the supported API.
 *
 * @param created in ISO 8601 format
 * @param usedMs when a request last named this version. A deploy may be about to refer to it
 * @param directory whether the value is a directory, as a gzipped tar archive
 * @param digest the value's BLAKE3 hash, encrypted with the cluster key
 * @param data the encrypted value; null if it is in {@code chunks}
 * @param chunks the ids of the chunks with the encrypted parts of a large value
 */
public record SecretVersion(
        String created,
        long usedMs,
        long sizeBytes,
        boolean directory,
        String digest,
        String data,
        List<String> chunks) {
    public SecretVersion {
        chunks = List.copyOf(chunks);
    }

    public SecretVersion usedAt(long ms) {
        return new SecretVersion(created, ms, sizeBytes, directory, digest, data, chunks);
    }
}
