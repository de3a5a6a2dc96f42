package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.console.ConsoleServer;
import dev.stardust.hypervisor.console.SilentConsole;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.console.ConsoleDevice;
import java.nio.file.Path;

/**
 * A named virtio device, other than a disk, to attach to a machine. The machine owns the device and closes it.
 *
 * @param name the device's name in messages and reports
 */
public record DevicePart(String name, VirtioDevice device) {
    /** Creates a virtio console that several host programs can attach to through a Unix socket. */
    public static DevicePart console(Path socket) {
        return new DevicePart(
                "console", new ConsoleDevice(new ConsoleServer(socket, new SilentConsole(), ConsoleThread.get())));
    }
}
