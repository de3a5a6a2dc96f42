package dev.stardust.vm.spec.driver;

import java.util.EnumSet;
import java.util.Set;

/** Stardust's own VMM, which runs inside the worker process. */
public enum KvmProfile implements DriverProfile {
    INSTANCE;

    /** A VM's share of a shared worker: threads, kernel tables and cached disk data. */
    private static final int OVERHEAD_MIB = 3;

    @Override
    public Set<Capability> capabilities() {
        return EnumSet.of(
                Capability.SAVE_MEMORY,
                Capability.BOOTS_KERNEL,
                Capability.RAW_DISKS,
                Capability.PORTABLE_DISKS,
                Capability.HOTPLUG,
                Capability.WORKER_CONNECTS,
                Capability.LISTED_BY_HOSTS,
                Capability.PAUSE,
                Capability.SLEEP,
                Capability.NETWORK_LIMITS,
                Capability.VSOCK,
                Capability.REUSE_MEMORY);
    }

    @Override
    public int overheadMib(int guestMib) {
        return OVERHEAD_MIB + DriverProfile.pageTablesMib(guestMib);
    }
}
