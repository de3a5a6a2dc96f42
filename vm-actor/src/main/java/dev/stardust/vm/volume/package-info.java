/**
 * Stores the named volumes of a host, which outlive VMs, and replicates them to the cluster's chunk store.
 */
package dev.stardust.vm.volume;
