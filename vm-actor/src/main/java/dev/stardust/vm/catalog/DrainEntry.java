package dev.stardust.vm.catalog;

/**
 * The value of {@code drains/ID}: that host gets no VMs, and those that run there move away.
 *
 * @param stopAtMs when those that are still there are shut down, in ms since 1970; null for never
 */
public record DrainEntry(Long stopAtMs) {}
