package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.vm.spec.device.QemuPart;
import dev.stardust.vm.spec.driver.DaxWindow;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The configuration of a QEMU machine. It offers the same kinds of devices as Stardust's own VMM, in fixed slots, so
 * machines with equal specs can load each other's state on any host.
 *
 * @param machine CPUs, memory, disks, boot configuration, logs and consoles
 * @param directory the directory for its sockets
 * @param parts its other devices in slot order, except that drives come first
 * @param persistent its persistent memory, which the machine owns once it has been created; null for none
 * @param window its DAX window, or null
 */
public record QemuSpec(
        MachineSpec machine, Path directory, List<QemuPart> parts, MemoryBlock persistent, DaxWindow window) {
    public QemuSpec {
        parts = List.copyOf(parts);
    }

    Path socket(String name) {
        return directory.resolve(name);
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

    /** Returns the NUMA nodes that have a virtio-mem device. */
    IntStream memoryNodes() {
        MachineLayout layout = machine.layout();
        return IntStream.range(0, layout == null ? 0 : layout.sockets())
                .filter(node -> layout.slots().containsKey(MachineLayout.memoryDevice(node)));
    }

    /** Whether there is a virtio-mem device, but no memory is requested from any. */
    boolean hasOnlyUnusedRegions() {
        return memoryNodes().findAny().isPresent() && machine.layout().addedBytes() == 0;
    }

    /** Returns how much of the RAM's file the guest can reach. The regions after that are closed or have no device. */
    long reachableBytes(boolean regionsClosed) {
        int regionsMib = regionsClosed
                ? 0
                : memoryNodes()
                        .map(node -> (node + 1) * machine.layout().headroomMib())
                        .max()
                        .orElse(0);
        return ((long) machine.memoryMib() + regionsMib) << 20;
    }

    /** Whether the guest can return pages to the host. */
    boolean discardsMemory(boolean regionsClosed) {
        return parts.stream().anyMatch(QemuPart::isBalloon)
                || (!regionsClosed && memoryNodes().findAny().isPresent());
    }

    /** Whether a process other than QEMU writes to guest memory. */
    boolean hasOutsideWriter() {
        return parts.stream().anyMatch(QemuPart::isServedOutside);
    }

    QemuSpec withSlot(String device, int slot) {
        MachineLayout old = machine.layout();
        if (old.slots().containsKey(device) || old.slots().containsValue(slot)) {
            throw new MachineException(device + " is already attached, or slot " + slot + " is in use");
        }
        Map<String, Integer> slots = new HashMap<>(old.slots());
        slots.put(device, slot);
        MachineLayout layout = new MachineLayout(old.maxCpus(), old.cpus(), old.headroomMib(), old.addedMib(), slots);
        return new QemuSpec(machine.withLayout(layout), directory, parts, persistent, window);
    }

    QemuSpec withDisk(MachineSpec.Disk disk) {
        return new QemuSpec(
                machine.withDisks(
                        Stream.concat(machine.disks().stream(), Stream.of(disk)).toList()),
                directory,
                parts,
                persistent,
                window);
    }

    QemuSpec withPart(QemuPart part) {
        return new QemuSpec(
                machine,
                directory,
                Stream.concat(parts.stream(), Stream.of(part)).toList(),
                persistent,
                window);
    }

    QemuSpec without(String device) {
        return new QemuSpec(
                machine.withLayout(machine.layout().withoutDevice(device))
                        .withDisks(machine.disks().stream()
                                .filter(disk -> !disk.serial().equals(device))
                                .toList()),
                directory,
                parts.stream().filter(part -> !part.name().equals(device)).toList(),
                persistent,
                window);
    }

    Optional<MachineSpec.Disk> disk(String serial) {
        return machine.disks().stream()
                .filter(disk -> disk.serial().equals(serial))
                .findFirst();
    }
}
