/**
 * AES for bulk data, through the host's libgcrypt where it is installed.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.security.cipher;
