package dev.stardust.vm.spec.driver;

import java.util.EnumSet;
import java.util.Set;

/** Containers that systemd-nspawn runs on the host's kernel. */
public enum ContainerProfile implements DriverProfile {
    INSTANCE;

    /** The shim and its helpers, and a share of the worker. systemd-nspawn counts towards the container's limit. */
    private static final int OVERHEAD_MIB = 4;

    @Override
    public Set<Capability> capabilities() {
        return EnumSet.of(Capability.PAUSE, Capability.TAKES_VETH);
    }

    @Override
    public int overheadMib(int guestMib) {
        return OVERHEAD_MIB;
    }
}
