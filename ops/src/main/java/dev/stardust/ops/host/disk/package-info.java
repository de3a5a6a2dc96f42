/**
 * The disks of images: larger and flat copies, downloads in the background, and the server of published images.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.host.disk;
