/**
 * The features of a VM, such as its disks and its networks, each as one hook. {@code StandardHooks} has their order.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.host.hook;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
