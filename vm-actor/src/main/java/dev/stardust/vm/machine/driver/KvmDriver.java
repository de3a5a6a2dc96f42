package dev.stardust.vm.machine.driver;

import dev.stardust.vm.spec.driver.DriverProfile;
import dev.stardust.vm.spec.driver.KvmProfile;

/** Runs VMs on Stardust's own VMM, inside their workers. */
public final class KvmDriver extends HypervisorDriver {
    public KvmDriver(DriverContext node) {
        super(node);
    }

    @Override
    public DriverProfile profile() {
        return KvmProfile.INSTANCE;
    }
}
