package dev.stardust.cluster.kv;

/**
 * One key and value in the cluster state.
 *
 * @param key slash-separated, for example {@code vms/web-1}
 * @param value UTF-8 JSON
 * @param createRevision the revision of the transaction that created the key
 * @param modRevision the revision of the transaction that last wrote it
 * @param lease the id of the lease that the key is attached to; empty if it has none
 */
public record Entry(String key, String value, long createRevision, long modRevision, String lease) {}
