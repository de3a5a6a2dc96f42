/**
 * The cluster state: a small key-value store with conditional transactions, leases and watches, replicated by Raft.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.kv;
