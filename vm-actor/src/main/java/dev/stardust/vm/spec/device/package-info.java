/**
 * The devices that a VM can have in addition to its disks. Each class defines one device, and {@code DeviceKinds} lists
 * the optional ones.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(BOTH)
package dev.stardust.vm.spec.device;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
