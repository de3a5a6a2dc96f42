/** Measures the memory of a host and of its VMs. Internal: not part of the supported API. */
@RunsIn(NODE)
package dev.stardust.vm.memory;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
