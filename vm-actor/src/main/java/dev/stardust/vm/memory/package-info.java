/** Measures the memory of a host and of its VMs. Internal: not part of the supported API. */
package dev.stardust.vm.memory;
