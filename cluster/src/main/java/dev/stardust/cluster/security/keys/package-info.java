/**
 * The key store: the cluster key, which encrypts the keys of stored data, and its distribution to all hosts.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.security.keys;
