package dev.stardust.vm.driver;

import java.util.Set;

/**
 * The static part of a driver: its capabilities and its cost. A profile is the same on every host, so specs, workers
 * and the scheduler can use it. The node's {@code Driver} starts, stops and recovers the machines.
 */
public interface DriverProfile {
    Set<Capability> capabilities();

    /** Returns the host memory in MiB that a VM in a shared worker needs in addition to its guest RAM. */
    int overheadMib(int guestMib);

    default boolean has(Capability capability) {
        return capabilities().contains(capability);
    }
}
