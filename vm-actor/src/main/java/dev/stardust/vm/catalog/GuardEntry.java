package dev.stardust.vm.catalog;

/**
 * The value of {@code guards/VM}: in that place the VM is to run, and does so only in a worker that ends with its host's lease.
 *
 * @param due whether the leader has put it there, and its host has yet to start it
 */
public record GuardEntry(Placement place, boolean due) {}
