package dev.stardust.vm.spec.driver;

import java.util.EnumSet;
import java.util.Set;

/** QEMU, with any accelerator. */
public enum QemuProfile implements DriverProfile {
    INSTANCE;

    /** A VM's share of its worker, and a QEMU process without its translation cache. */
    private static final int OVERHEAD_MIB = 32;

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
                Capability.USER_NETWORK,
                Capability.AGENT_PORT,
                Capability.CHILD_PROCESS,
                Capability.LARGE_STATE,
                Capability.SYNC_ON_PAUSE);
    }

    @Override
    public int overheadMib(int guestMib) {
        return OVERHEAD_MIB + Accelerator.translationMib(guestMib) + DriverProfile.pageTablesMib(guestMib);
    }
}
