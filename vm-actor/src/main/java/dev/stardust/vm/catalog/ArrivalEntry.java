package dev.stardust.vm.catalog;

/**
 * The value of {@code arrivals/VM}: why a VM has changed its host. It holds while the VM's placement has that epoch.
 *
 * @param why for the user
 */
public record ArrivalEntry(long epoch, String why) {}
