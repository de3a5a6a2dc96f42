package dev.stardust.vm.qemu;

import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineSpec;
import java.nio.file.Path;
import java.util.List;

/**
 * What a machine of QEMU is made of. Its devices are of the same kinds as those of a machine of KVM, and pinned: two
 * machines of equal specs understand each other's state, on whatever hosts.
 *
 * @param machine CPUs, memory, disks, what to start, logs and consoles
 * @param folder its sockets are there
 * @param parts its other devices, in the order of their slots but for drives, which come before
 */
public record QemuSpec(MachineSpec machine, Path folder, List<QemuPart> parts) {
    public QemuSpec {
        parts = List.copyOf(parts);
    }

    Path socket(String name) {
        return folder.resolve(name);
    }

    /** The drives among its devices. */
    List<QemuPart> drives() {
        return parts.stream().filter(part -> part.drive() != null).toList();
    }

    QemuPart part(String name) {
        return parts.stream()
                .filter(part -> part.name().equals(name))
                .findFirst()
                .orElseThrow(() -> new MachineException("it has no " + name));
    }
}
