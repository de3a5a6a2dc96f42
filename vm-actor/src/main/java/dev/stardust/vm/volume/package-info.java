/**
 * Stores the named volumes of a host, which outlive VMs, and replicates them to the cluster's chunk store.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.volume;
