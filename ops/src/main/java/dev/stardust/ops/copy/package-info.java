/** Implements {@code stardust cp}: copies files and directories between this machine, VMs and tar streams. */
package dev.stardust.ops.copy;
