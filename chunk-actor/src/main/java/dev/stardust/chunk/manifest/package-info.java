/**
 * Manifests, which list the chunks of a disk or memory image, and the code that splits images and guest memory into
 * chunks and reassembles them.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.manifest;
