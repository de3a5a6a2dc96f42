/** Shares host directories with VMs through virtiofsd. */
package dev.stardust.vm.folder;
