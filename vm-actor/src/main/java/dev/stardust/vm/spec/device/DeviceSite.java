package dev.stardust.vm.spec.device;

import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.driver.KvmProfile;
import dev.stardust.vm.spec.driver.QemuProfile;
import java.io.IOException;
import java.nio.file.Path;

/** The node's information about a VM that a {@link DeviceKind} uses to resolve its settings. */
public interface DeviceSite {
    /** Returns the VM's directory. */
    Path directory();

    /** Whether the VM runs on QEMU. */
    boolean ofQemu();

    /** Returns whether the VM's hypervisor has the capability. */
    default boolean has(Capability capability) {
        return (ofQemu() ? QemuProfile.INSTANCE : KvmProfile.INSTANCE).has(capability);
    }

    /** Whether the guest has an agent. */
    boolean hasAgent();

    /** Returns the path of an image's extent map, for a worker to read. */
    Path disc(String manifest) throws IOException;
}
