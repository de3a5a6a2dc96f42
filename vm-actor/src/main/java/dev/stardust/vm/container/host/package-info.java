/** The node's side of containers: host checks, cgroups and the shim. Internal: not part of the supported API. */
package dev.stardust.vm.container.host;
