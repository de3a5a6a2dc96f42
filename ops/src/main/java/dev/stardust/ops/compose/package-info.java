/**
 * Reads Docker Compose projects, and translates them into deployment files. It reads local files, but never uses a cluster.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.compose;
