package dev.stardust.vm.catalog;

/**
 * Records why a VM moved to its current host, under the cluster state key {@code arrivals/VM}. It is valid while the
 * VM's placement has the same epoch.
 *
 * @param why the reason, as shown to the user
 */
public record ArrivalEntry(long epoch, String why) {}
