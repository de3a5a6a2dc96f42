/**
 * The node's side of drivers: the {@code Driver} interface, and the drivers of KVM and QEMU.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.machine.driver;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
