/**
 * Builds the initramfs from which Linux guests boot: the guest agent and the kernel modules that it loads.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.boot.initramfs;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
