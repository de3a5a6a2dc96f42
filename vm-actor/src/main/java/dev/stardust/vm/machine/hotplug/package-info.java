/**
 * The node's side of hotplug: the headroom of a VM, and the steps that change it while it runs.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.machine.hotplug;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
