package dev.stardust.vm.worker.qemu;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.hypervisor.machine.Hotplug;
import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.hypervisor.machine.MachineLife;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.vm.spec.device.QemuPart;
import dev.stardust.vm.spec.driver.Accelerator;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Changes the hardware of a running QEMU through its monitor. */
final class QemuHotplug implements Hotplug<QemuPart> {
    private static final Logger LOG = LoggerFactory.getLogger(QemuHotplug.class);
    private static final long COMMAND_MS = 30_000;

    private final MachineLife life;
    private final QemuParts parts;
    private final Runnable restartDirtyLog;

    /** The removable vCPUs and devices by name. The monitor's thread reads this too. */
    private final Map<String, PluggedDevice> plugged = new ConcurrentHashMap<>();

    private int reconnections;

    QemuHotplug(MachineLife life, QemuParts parts, Runnable restartDirtyLog) {
        this.life = life;
        this.parts = parts;
        this.restartDirtyLog = restartDirtyLog;
        MachineSpec machine = machine();
        machine.disks()
                .forEach(disk -> plugged.put(disk.serial(), new PluggedDevice(DeviceOptions.disk(machine, disk))));
        parts.spec().parts().stream()
                .filter(QemuPart::isHotpluggable)
                .forEach(part -> plugged.put(part.name(), new PluggedDevice(DeviceOptions.part(machine, part))));
        plugged.keySet().retainAll(machine.layout().slots().keySet());
        machine.layout().cpus().stream()
                .skip(1)
                .forEach(cpu -> plugged.put(cpuName(cpu), new PluggedDevice(cpuOptions(cpu))));
    }

    @Override
    public void addCpu(int cpu) {
        life.operate("add a vCPU to", () -> attach(cpuName(cpu), cpuOptions(cpu), List.of()));
    }

    @Override
    public boolean removeCpu(int cpu, Duration timeout) {
        // Removing an emulated vCPU crashes QEMU 7.2.
        return parts.host().accelerator() == Accelerator.KVM && detach(cpuName(cpu), timeout, () -> {});
    }

    @Override
    public void addMemoryDevice(int node, int slot) {
        life.operate("add memory to", () -> {
            QemuSpec next = parts.spec().withSlot(MachineLayout.memoryDevice(node), slot);
            new PluggedDevice(DeviceOptions.memory(next.machine(), node)).attach(parts.monitor(), () -> {});
            update(next);
        });
    }

    @Override
    public void requestMemory(int node, int mib) {
        life.operate("resize the memory of", () -> {
            change(parts::openRegions);
            parts.monitor()
                    .execute(
                            "qom-set",
                            memoryProperty(node, "requested-size").put("value", (long) mib << 20),
                            COMMAND_MS);
        });
    }

    @Override
    public int pluggedMib(int node) {
        return life.operate(
                "query the memory of",
                () -> parts.spec().memoryNodes().noneMatch(other -> other == node)
                        ? 0
                        : toMib(
                                parts.monitor()
                                        .execute("qom-get", memoryProperty(node, "size"), COMMAND_MS)
                                        .asLong(),
                                machine().layout().headroomMib()));
    }

    @Override
    public int balloonMib() {
        return life.operate("query the balloon of", () -> {
            if (parts.spec().parts().stream().noneMatch(QemuPart::isBalloon)) {
                return 0;
            }
            // QEMU subtracts the balloon from the boot RAM, and does not count virtio-mem.
            long left = parts.monitor()
                    .execute("query-balloon", arguments(), COMMAND_MS)
                    .path("actual")
                    .asLong();
            return toMib(((long) machine().memoryMib() << 20) - left, machine().mappedMib());
        });
    }

    @Override
    public void addDisk(int slot, MachineSpec.Disk disk, BlockBackend backend) {
        life.operate("attach " + disk.serial() + " to", () -> {
            QemuSpec next = parts.spec().withSlot(disk.serial(), slot).withDisk(disk);
            String export = DeviceOptions.diskNode(next.machine(), disk);
            parts.export(export, backend, disk.readOnly());
            try {
                attach(disk.serial(), DeviceOptions.disk(next.machine(), disk), List.of());
            } catch (MachineException e) {
                parts.unexport(export);
                throw e;
            }
            update(next);
        });
    }

    @Override
    public void diskGrew(String serial) {
        life.operate("grow " + serial + " of", () -> {
            MachineSpec.Disk disk =
                    parts.spec().disk(serial).orElseThrow(() -> new MachineException("it has no such disk"));
            String node = DeviceOptions.diskNode(machine(), disk);
            reconnections++;
            QemuOption connection = DeviceOptions.nbd(node + "-nbd" + reconnections, node, disk.readOnly());
            ObjectNode reopen = arguments();
            reopen.putArray("options")
                    .addObject()
                    .put("driver", "raw")
                    .put("node-name", node)
                    .put("file", connection.id())
                    .put("read-only", disk.readOnly())
                    .put("discard", "unmap");
            Monitor monitor = parts.monitor();
            require(serial)
                    .replaceBackend(monitor, connection, () -> monitor.execute("blockdev-reopen", reopen, COMMAND_MS));
            ObjectNode resize = arguments()
                    .put("node-name", DeviceOptions.topNode(machine(), disk))
                    .put("size", parts.exported(node).sizeBytes());
            monitor.execute("block_resize", resize, COMMAND_MS);
        });
    }

    @Override
    public void addDevice(int slot, QemuPart device) {
        life.operate("attach " + device.name() + " to", () -> {
            if (!device.isHotpluggable()) {
                throw new MachineException("this kind of device does not support hotplug: restart the VM to add it");
            }
            QemuSpec next = parts.spec().withSlot(device.name(), slot).withPart(device);
            attach(device.name(), DeviceOptions.part(next.machine(), device), device.forwards());
            update(next);
        });
    }

    @Override
    public boolean remove(String device, Duration timeout) {
        return detach(device, timeout, () -> {
            parts.spec().disk(device).ifPresent(this::releaseBackend);
            update(parts.spec().without(device));
        });
    }

    /** If the flush fails, the machine keeps the backend, and the removal can be repeated. */
    private void releaseBackend(MachineSpec.Disk disk) {
        String export = DeviceOptions.diskNode(machine(), disk);
        try {
            parts.exported(export).flush();
        } catch (IOException e) {
            throw new MachineException("the disk cannot be flushed: " + e.getMessage(), e);
        }
        parts.unexport(export);
    }

    /** Handles a DEVICE_DELETED event on the monitor's thread. */
    void onEjected(String id) {
        plugged.forEach((name, device) -> {
            if (device.onEjected(id)) {
                var unused = life.submit("reattach " + name + " to", () -> device.offerAgain(parts.monitor()))
                        .exceptionally(failure -> {
                            LOG.warn("{}", failure.getMessage());
                            return null;
                        });
            }
        });
    }

    private void attach(String name, List<QemuOption> options, List<String> forwards) {
        PluggedDevice device = new PluggedDevice(options);
        if (plugged.putIfAbsent(name, device) != null) {
            throw new MachineException("it already has " + name);
        }
        try {
            device.attach(parts.monitor(), () -> parts.forwards().open(forwards));
        } catch (MachineException e) {
            plugged.remove(name);
            throw e;
        }
    }

    /** Waits between two operations, so that a slow guest cannot delay the machine's destruction. */
    private boolean detach(String name, Duration timeout, Runnable release) {
        String what = "detach " + name + " from";
        CompletableFuture<Void> ejected = life.operate(what, () -> require(name).startRemoval(parts.monitor()));
        parts.monitor()
                .awaitEvent(
                        "the removal of " + name,
                        ejected.completeOnTimeout(null, timeout.toMillis(), TimeUnit.MILLISECONDS),
                        timeout.toMillis() + COMMAND_MS);
        return life.operate(what, () -> {
            boolean removed = require(name).finishRemoval(parts.monitor());
            if (removed) {
                release.run();
                plugged.remove(name);
            }
            return removed;
        });
    }

    private void update(QemuSpec next) {
        change(() -> parts.update(next));
    }

    /** Runs a step after which the guest may reach more memory, or another process may write to it. */
    private void change(Runnable step) {
        long reachableBytes = parts.reachableBytes();
        boolean hadOutsideWriter = parts.spec().hasOutsideWriter();
        step.run();
        if (parts.reachableBytes() != reachableBytes || (parts.spec().hasOutsideWriter() && !hadOutsideWriter)) {
            restartDirtyLog.run();
        }
    }

    private PluggedDevice require(String name) {
        PluggedDevice device = plugged.get(name);
        if (device == null) {
            throw new MachineException("it has no hotpluggable device '" + name + "'");
        }
        return device;
    }

    private MachineSpec machine() {
        return parts.spec().machine();
    }

    private List<QemuOption> cpuOptions(int cpu) {
        return List.of(DeviceOptions.cpu(machine(), parts.host().accelerator(), cpu));
    }

    private static String cpuName(int cpu) {
        return "vCPU " + cpu;
    }

    private static ObjectNode memoryProperty(int node, String property) {
        return arguments()
                .put("path", "/machine/peripheral/" + DeviceOptions.memoryId(node))
                .put("property", property);
    }

    /** Converts a size that the guest controls. */
    private static int toMib(long bytes, int maxMib) {
        return (int) Math.max(0, Math.min(maxMib, bytes >> 20));
    }

    private static ObjectNode arguments() {
        return JsonNodeFactory.instance.objectNode();
    }
}
