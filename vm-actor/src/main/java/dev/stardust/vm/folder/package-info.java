/**
 * Shares host directories with VMs through virtiofsd.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.folder;
