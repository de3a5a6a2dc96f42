/**
 * Publishes images as static files in a directory, in a bucket or on a web server, and downloads them.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.registry.published;
