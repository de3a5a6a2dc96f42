package dev.stardust.vm.spec.device;

import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import java.io.IOException;
import java.nio.file.Path;

/** The worker's resources that a {@link DeviceKind} can use while it creates its device. */
public interface DeviceSetup {
    /** Returns the VM's directory. */
    Path directory();

    /** Returns the size of the VM's RAM. */
    long memoryBytes();

    /** Returns the size of the RAM together with the headroom for hotplug. */
    default long mappedBytes() {
        return memoryBytes();
    }

    /** Opens an image read-only from its extent map. The caller closes it. */
    BlockBackend open(Path extents) throws IOException;
}
