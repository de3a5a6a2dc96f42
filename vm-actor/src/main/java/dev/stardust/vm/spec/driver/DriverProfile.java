package dev.stardust.vm.spec.driver;

import java.util.Set;

/**
 * The static part of a driver: its capabilities and its cost. A profile is the same on every host, so specs, workers
 * and the scheduler can use it. The node's {@code Driver} starts, stops and recovers the machines.
 */
public interface DriverProfile {
    Set<Capability> capabilities();

    /** Returns the host memory in MiB that a VM in a shared worker needs in addition to its guest RAM. */
    int overheadMib(int guestMib);

    /**
     * Returns the MiB of page tables for guest RAM without huge pages: 8 bytes per page in the process, and as much in KVM.
     * The fixed overhead stands for those of a partial GiB.
     */
    static int pageTablesMib(int guestMib) {
        return guestMib / 1024 * 4;
    }

    default boolean has(Capability capability) {
        return capabilities().contains(capability);
    }
}
