package dev.stardust.ops.client;

/**
 * A saved state of a VM.
 *
 * @param vm the name of the VM
 * @param memoryMib the size of the saved memory; 0 if the snapshot has only disks
 * @param ownBytes the storage that the snapshot added to the cluster
 * @param pausedUs how long the guest was paused, in microseconds
 */
public record Snapshot(String name, String vm, int memoryMib, long ownBytes, long pausedUs) {}
