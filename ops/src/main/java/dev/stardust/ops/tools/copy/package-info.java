/**
 * Implements {@code stardust cp}: copies files and directories between this machine, VMs and tar streams.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.tools.copy;
