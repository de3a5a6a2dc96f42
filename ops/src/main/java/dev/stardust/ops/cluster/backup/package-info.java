/**
 * Backups of the cluster in a bucket: capture, schedule and restore.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cluster.backup;
