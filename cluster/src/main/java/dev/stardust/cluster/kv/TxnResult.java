package dev.stardust.cluster.kv;

/**
 * The result of a cluster state transaction ({@link Txn}).
 *
 * @param applied whether the conditions held and {@code then} applied
 * @param revision the revision of the cluster state after the transaction
 * @param term the Raft term that the transaction was logged in
 */
public record TxnResult(boolean applied, long revision, long term) {}
