/**
 * File and process utilities: checksummed JSON files, temporary directories, the free-space reserve, and running
 * external programs.
 */
package dev.stardust.chunk.file;
