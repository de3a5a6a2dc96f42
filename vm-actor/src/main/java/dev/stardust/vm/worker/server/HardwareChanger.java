package dev.stardust.vm.worker.server;

import dev.stardust.hypervisor.machine.Hotplug;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.worker.disk.DiskOpener;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.DiskFiles;
import dev.stardust.vm.worker.protocol.HotplugOps;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** Applies the difference between two descriptions of a machine to the running machine, on any hypervisor. */
record HardwareChanger<P>(Supplier<Hotplug<P>> machine, DeviceMaker<P> maker, DiskOpener opener) {
    /** Changes nothing if the guest does not release a vCPU or a device. */
    void apply(HostedMachine vm, HotplugOps.Change change, EventSink events) {
        CreateMachine now = vm.spec();
        if (!remove(now.layout(), change.layout(), Duration.ofMillis(change.timeoutMs()))) {
            return;
        }
        List<String> serials = serials(now);
        CreateMachine next = now.changed(
                change.disks().stream()
                        .map(disk -> serials.contains(disk.serial())
                                ? now.disks().get(serials.indexOf(disk.serial()))
                                : disk)
                        .toList(),
                change.devices(),
                change.layout());
        MachineParts parts = new MachineParts(next, opener, events, new Resources());
        List<BlockBackend> before = vm.disks();
        List<BlockBackend> after = new ArrayList<>();
        try {
            for (DiskFiles disk : next.disks()) {
                int index = serials.indexOf(disk.serial());
                after.add(index < 0 ? parts.disk(disk) : before.get(index));
            }
            add(now.layout(), parts, after);
        } catch (IOException | RuntimeException e) {
            parts.opened().closeAfter(e);
            throw new WorkerException(WorkerException.Code.MACHINE, e.getMessage(), e);
        }
        vm.changed(next, after);
        try (Resources dropped = new Resources()) {
            before.stream().filter(disk -> !after.contains(disk)).forEach(dropped::add);
        }
    }

    private boolean remove(MachineLayout now, MachineLayout next, Duration timeout) {
        return missing(now.cpus(), next.cpus())
                        .map(cpu -> machine.get().removeCpu(cpu, timeout))
                        .orElse(true)
                && missing(now.slots().keySet(), next.slots().keySet())
                        .map(device -> machine.get().remove(device, timeout))
                        .orElse(true);
    }

    private void add(MachineLayout now, MachineParts parts, List<BlockBackend> disks) throws IOException {
        MachineLayout next = parts.spec().layout();
        missing(next.cpus(), now.cpus()).ifPresent(machine.get()::addCpu);
        Optional<String> device = missing(next.slots().keySet(), now.slots().keySet());
        if (device.isPresent()) {
            addDevice(device.get(), parts, disks);
        }
        for (int node = 0; node < next.sockets(); node++) {
            if (!next.addedMib().get(node).equals(now.addedMib().get(node))) {
                machine.get().requestMemory(node, next.addedMib().get(node));
            }
        }
    }

    private void addDevice(String name, MachineParts parts, List<BlockBackend> disks) throws IOException {
        CreateMachine next = parts.spec();
        int slot = next.layout().slots().get(name);
        int disk = serials(next).indexOf(name);
        OptionalInt node = IntStream.range(0, next.layout().sockets())
                .filter(each -> name.equals(MachineLayout.memoryDevice(each)))
                .findFirst();
        if (disk >= 0) {
            machine.get().addDisk(slot, next.disks().get(disk).settings(), disks.get(disk));
        } else if (node.isPresent()) {
            machine.get().addMemoryDevice(node.getAsInt(), slot);
        } else {
            machine.get().addDevice(slot, maker.create(parts, name::equals).get(0));
        }
    }

    HotplugOps.Status status(HostedMachine vm) {
        MachineLayout layout = vm.spec().layout();
        List<Integer> plugged = IntStream.range(0, layout.sockets())
                .mapToObj(node -> layout.slots().containsKey(MachineLayout.memoryDevice(node))
                        ? machine.get().pluggedMib(node)
                        : 0)
                .toList();
        return new HotplugOps.Status(
                layout,
                serials(vm.spec()),
                plugged,
                layout.slots().containsKey(DeviceKinds.BALLOON) ? machine.get().balloonMib() : 0);
    }

    private static List<String> serials(CreateMachine spec) {
        return spec.disks().stream().map(DiskFiles::serial).toList();
    }

    private static <T> Optional<T> missing(Collection<T> all, Collection<T> from) {
        return all.stream().filter(item -> !from.contains(item)).findFirst();
    }
}
