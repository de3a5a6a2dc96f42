/**
 * Converts import sources to raw disks or stored file trees: disk images of other hypervisors, archives, directories
 * and container images.
 */
package dev.stardust.chunk.format;
