package dev.stardust.vm.kvm.host;

import dev.stardust.vm.driver.DriverProfile;
import dev.stardust.vm.driver.host.DriverContext;
import dev.stardust.vm.driver.host.HypervisorDriver;
import dev.stardust.vm.kvm.KvmProfile;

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
