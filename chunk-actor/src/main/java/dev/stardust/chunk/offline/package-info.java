/**
 * The local store: images and volumes in one directory, used by one process at a time and without a cluster.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.offline;
