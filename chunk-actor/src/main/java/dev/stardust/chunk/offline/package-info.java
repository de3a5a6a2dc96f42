/** The local store: images and volumes in one directory, used by one process at a time and without a cluster. */
package dev.stardust.chunk.offline;
