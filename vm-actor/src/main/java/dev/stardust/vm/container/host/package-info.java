/** The node's side of containers: the driver, host checks, cgroups and the shim. Internal: not part of the supported API. */
@RunsIn(NODE)
package dev.stardust.vm.container.host;

import static dev.stardust.vm.process.ProcessKind.NODE;

import dev.stardust.vm.process.RunsIn;
