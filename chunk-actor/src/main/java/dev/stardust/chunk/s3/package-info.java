/**
 * S3-compatible object stores: the client, the L4 tier, backups, and their garbage collection.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.s3;
