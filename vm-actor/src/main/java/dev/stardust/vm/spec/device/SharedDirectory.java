package dev.stardust.vm.spec.device;

import dev.stardust.hypervisor.machine.DevicePart;
import dev.stardust.hypervisor.virtio.fs.VirtioFsDevice;
import java.nio.file.Path;

/**
 * The virtio-fs device for a shared host directory. A virtiofsd process serves it over vhost-user.
 *
 * @param tag the tag by which the guest mounts it
 * @param socket the virtiofsd socket in the VM's directory
 */
public record SharedDirectory(String tag, String socket) {
    /**
     * Creates the device for Stardust's own VMM.
     *
     * @param machine the VM's directory
     */
    public DevicePart ofKvm(Path machine) {
        return new DevicePart(
                tag, VirtioFsDevice.connect(tag, machine.resolve(socket).toString()));
    }

    /** Creates the device for QEMU. */
    public QemuPart ofQemu() {
        return QemuPart.of(
                tag,
                "-chardev",
                "socket,id=" + tag + ",path=" + socket,
                "-device",
                "vhost-user-fs-pci,queue-size=1024,chardev=" + tag + ",tag=" + tag);
    }
}
