/**
 * Access to S3-compatible object stores.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.s3;
