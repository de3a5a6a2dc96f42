/**
 * Finds the problems in the responses of the status commands, and names a remedy for each.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cluster.status;
