/**
 * File and process utilities: checksummed JSON files, temporary directories, the free-space reserve, and running
 * external programs.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.store.file;
