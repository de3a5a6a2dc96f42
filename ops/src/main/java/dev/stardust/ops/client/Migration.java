package dev.stardust.ops.client;

/**
 * The result of a live migration.
 *
 * @param to the name of the VM's new host
 * @param pausedUs how long the guest was paused, in microseconds
 * @param bytes the bytes that were sent
 */
public record Migration(String vm, String to, long totalMs, long pausedUs, long bytes) {}
