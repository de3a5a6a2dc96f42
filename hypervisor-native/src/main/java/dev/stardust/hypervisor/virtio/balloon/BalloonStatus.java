package dev.stardust.hypervisor.virtio.balloon;

/**
 * The current status of a memory balloon.
 *
 * @param targetBytes the memory that the guest is asked to give up
 * @param actualBytes the memory that the guest claims to have given up; not verified
 * @param stats the guest's latest memory statistics, or null
 */
public record BalloonStatus(long targetBytes, long actualBytes, GuestStats stats) {}
