/** The cluster state: a small key-value store with conditional transactions, leases and watches, replicated by Raft. */
package dev.stardust.cluster.registry;
