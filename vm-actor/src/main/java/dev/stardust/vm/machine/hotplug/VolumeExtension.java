package dev.stardust.vm.machine.hotplug;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.worker.protocol.DiskOps;
import dev.stardust.vm.worker.protocol.HotplugOps;
import java.io.IOException;
import java.util.Map;

/** Enlarges a volume and its file system while a guest writes to it. */
public record VolumeExtension(LiveVm vm, VolumeMount volume) {
    /** Returns why the file system has not grown with the volume, or an empty string. Blocks. */
    public String to(long sizeBytes) throws IOException {

        long actualBytes = vm.host.disks().volumes().growth().extend(volume, sizeBytes, vm.machine());
        try {
            return growFileSystem(actualBytes);
        } catch (RuntimeException e) {
            return Causes.text(e);
        }
    }

    private String growFileSystem(long sizeBytes) {
        String serial = volume.serial();
        if (!vm.spec().hypervisor().driver().has(Capability.RAW_DISKS)) {
            LiveVm.await(vm.machine().request(DiskOps.GROW_MOUNT, new DiskOps.Extend(serial, sizeBytes), vm.timeout));
            return "";
        }
        if (vm.hardware() == null) {
            return "the VM has booted without hotplug";
        }
        LiveVm.request(vm.machine(), HotplugOps.DISK_GREW, Map.of("serial", serial), vm.timeout);
        return vm.inGuest(guest -> guest.growDisk(serial, sizeBytes));
    }
}
