/**
 * Atomic file writes, for nodes, workers and the CLI.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.file;
