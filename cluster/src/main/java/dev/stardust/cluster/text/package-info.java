/**
 * Reads the text that users write: files, sizes and durations. The CLI and the node share these classes.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.text;
