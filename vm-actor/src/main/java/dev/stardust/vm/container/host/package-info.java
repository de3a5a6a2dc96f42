/** The node's side of containers: the driver, host checks, cgroups and the shim. Internal: not part of the supported API. */
package dev.stardust.vm.container.host;
