/**
 * Shares host directories with VMs through virtiofsd.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.folder;

import static dev.stardust.vm.process.ProcessKind.NODE;

import dev.stardust.vm.process.RunsIn;
