/**
 * Converts import sources to raw disks or stored file trees: disk images of other hypervisors, archives, directories
 * and container images.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.format;
