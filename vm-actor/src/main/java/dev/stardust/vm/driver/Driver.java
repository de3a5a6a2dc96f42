package dev.stardust.vm.driver;

import java.util.Set;

/** One way to run VMs. Its answers are the same on every host, so the scheduler can use them too. */
public interface Driver {
    Set<Capability> capabilities();

    /** Returns the host memory in MiB that a VM in a shared worker needs in addition to its guest RAM. */
    int overheadMib(int guestMib);

    default boolean has(Capability capability) {
        return capabilities().contains(capability);
    }
}
