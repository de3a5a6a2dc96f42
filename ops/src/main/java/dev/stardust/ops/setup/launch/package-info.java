/**
 * Locates the Stardust installation, starts node JVMs and manages their API token file.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.setup.launch;
