/** The node's side of containers: the driver, host checks, cgroups and the shim. Internal: not part of the supported API. */
@RunsIn(NODE)
package dev.stardust.vm.machine.container;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
