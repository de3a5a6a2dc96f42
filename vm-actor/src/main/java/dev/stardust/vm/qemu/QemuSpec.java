package dev.stardust.vm.qemu;

import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.memory.MemoryBlock;
import java.nio.file.Path;
import java.util.List;

/**
 * The configuration of a QEMU machine. It offers the same kinds of devices as Stardust's own VMM, in fixed slots, so
 * machines with equal specs can load each other's state on any host.
 *
 * @param machine CPUs, memory, disks, boot configuration, logs and consoles
 * @param folder the directory for its sockets
 * @param parts its other devices in slot order, except that drives come first
 * @param persistent its persistent memory, which the machine owns once it has been created; null for none
 */
public record QemuSpec(MachineSpec machine, Path folder, List<QemuPart> parts, MemoryBlock persistent) {
    public QemuSpec {
        parts = List.copyOf(parts);
    }

    /** Creates a spec without persistent memory. */
    public QemuSpec(MachineSpec machine, Path folder, List<QemuPart> parts) {
        this(machine, folder, parts, null);
    }

    Path socket(String name) {
        return folder.resolve(name);
    }

    /** Returns the devices that are drives. */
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
