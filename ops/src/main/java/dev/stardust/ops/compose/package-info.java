/**
 * Reads Docker Compose projects, and translates them into deployment files. A translation reads local files and needs no
 * cluster. A preparation then gives a cluster the images and values that the translated file refers to.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.compose;
