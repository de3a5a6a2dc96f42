package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.stream.Stream;

/**
 * One value of a secret, under the cluster state key {@code secret-versions/NAME@VERSION}. It never changes, apart from its times.
 *
 * @param created in ISO 8601 format
 * @param usedMs when a request last named this version. A deploy may be about to refer to it
 * @param submittedMs when a client last sent this value, which orders the versions of a secret; null if version 0.4 stored it
 * @param directory whether the value is a directory, as a gzipped tar archive
 * @param digest the value's BLAKE3 hash, encrypted with the cluster key
 * @param data the encrypted value; null if it is in {@code chunks}
 * @param chunks the ids of the chunks with the encrypted parts of a large value
 */
public record SecretVersion(
        String created,
        long usedMs,
        @JsonInclude(JsonInclude.Include.NON_NULL) Long submittedMs,
        long sizeBytes,
        boolean directory,
        String digest,
        String data,
        List<String> chunks) {
    public SecretVersion {
        chunks = List.copyOf(chunks);
    }

    public SecretVersion usedAt(long ms) {
        return new SecretVersion(created, ms, submittedMs, sizeBytes, directory, digest, data, chunks);
    }

    /** Returns this version as the latest of its secret, also if the clock of another node is ahead. */
    public SecretVersion submittedAfter(Stream<SecretVersion> others, long nowMs) {
        long ms = Math.max(nowMs, others.mapToLong(SecretVersion::rank).max().orElse(0) + 1);
        return new SecretVersion(created, nowMs, ms, sizeBytes, directory, digest, data, chunks);
    }

    /** A version that was submitted later has a higher rank. */
    public long rank() {
        return submittedMs == null ? 0 : submittedMs;
    }
}
