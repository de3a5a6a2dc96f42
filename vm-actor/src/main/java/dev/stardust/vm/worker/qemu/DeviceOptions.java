package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.hypervisor.machine.MachineSpec;
import dev.stardust.hypervisor.ratelimit.Rate;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.vm.spec.device.QemuPart;
import dev.stardust.vm.spec.driver.Accelerator;
import java.util.ArrayList;
import java.util.List;

/**
 * Describes each vCPU and device of a machine as QEMU options, backends first. Names and addresses depend only on the
 * layout and not on the order of earlier changes, because a saved state refers to them.
 */
final class DeviceOptions {
    /**
     * The bus of all hotpluggable devices. One bridge with ACPI hotplug boots faster than a PCIe root port per slot,
     * and avoids the delays of native hotplug.
     */
    static final String BRIDGE = "pci-bridge,id=slots,addr=1e,chassis_nr=1,shpc=off,mem-reserve=2M,pref32-reserve=2M";

    private DeviceOptions() {}

    static QemuOption cpu(MachineSpec machine, Accelerator accelerator, int cpu) {
        String model = QemuCommand.cpu(machine.cpu(), accelerator).split(",", 2)[0];
        int cores = machine.layout().coresPerSocket();
        return QemuOption.device(model + "-x86_64-cpu,id=cpu-" + cpu + ",socket-id=" + cpu / cores + ",core-id="
                + cpu % cores + ",thread-id=0");
    }

    static String memoryId(int node) {
        return "memory-" + node;
    }

    /** Describes a NUMA node's virtio-mem device. */
    static List<QemuOption> memory(MachineSpec machine, int node) {
        MachineLayout layout = machine.layout();
        long offset = (machine.memoryMib() + (long) node * layout.headroomMib()) << 20;
        String backend = "memory-backend-file,id=region-" + node + ",share=on,size=" + layout.headroomMib()
                + "M,mem-path=" + Preload.regionPath(offset);
        String device = "virtio-mem-pci,id=" + memoryId(node) + ",memdev=region-" + node + ",node=" + node
                + ",memaddr=" + layout.regionAddress(machine.memoryMib(), node)
                + ",block-size=" + MachineLayout.MEMORY_UNIT_MIB + "M,requested-size="
                + layout.addedMib().get(node) + "M";
        return List.of(
                new QemuOption("-object", backend),
                inSlot(QemuOption.device(device), slot(machine, MachineLayout.memoryDevice(node))));
    }

    /** Returns the name of a disk's NBD export and block node. */
    static String diskNode(MachineSpec machine, MachineSpec.Disk disk) {
        Integer slot = slot(machine, disk.serial());
        return slot != null
                ? "drive-" + slot
                : "disk-"
                        + machine.disks().stream()
                                .filter(other -> slot(machine, other.serial()) == null)
                                .toList()
                                .indexOf(disk);
    }

    /** Returns the block node that the guest's device uses. */
    static String topNode(MachineSpec machine, MachineSpec.Disk disk) {
        return diskNode(machine, disk) + (disk.limit().equals(RateLimit.NONE) ? "" : "-limited");
    }

    /** Describes a disk, starting with its NBD connection. */
    static List<QemuOption> disk(MachineSpec machine, MachineSpec.Disk disk) {
        Integer slot = slot(machine, disk.serial());
        String node = diskNode(machine, disk);
        String top = topNode(machine, disk);
        List<QemuOption> options = new ArrayList<>();
        options.add(nbd(slot == null ? node : node + "-nbd", node, disk.readOnly()));
        if (slot != null) {
            // An NBD connection has a fixed size. Below this node it can be replaced when the disk grows.
            options.add(new QemuOption(
                    "-blockdev", "driver=raw,node-name=" + node + ",file=" + node + "-nbd" + access(disk.readOnly())));
        }
        if (!top.equals(node)) {
            options.add(new QemuOption(
                    "-object",
                    "throttle-group,id=limit-" + node
                            + rate("x-bps-total", disk.limit().bytes())
                            + rate("x-iops-total", disk.limit().operations())));
            options.add(new QemuOption(
                    "-blockdev",
                    "driver=throttle,node-name=" + top + ",throttle-group=limit-" + node + ",file=" + node
                            + (slot == null ? "" : access(disk.readOnly()))));
        }
        options.add(inSlot(
                QemuOption.device(
                        "virtio-blk-pci,drive=" + top + ",serial=" + disk.serial() + ",num-queues=1,rerror=enospc"),
                slot));
        return options;
    }

    static List<QemuOption> part(MachineSpec machine, QemuPart part) {
        List<QemuOption> options = new ArrayList<>();
        if (part.drive() != null) {
            options.add(nbd(part.name(), part.name(), true));
        }
        QemuOption.parse(part.words()).forEach(option -> options.add(inSlot(option, slot(machine, part.name()))));
        return options;
    }

    static QemuOption nbd(String node, String export, boolean readOnly) {
        return new QemuOption(
                "-blockdev",
                "driver=nbd,node-name=" + node + ",server.type=unix,server.path=" + QemuCommand.DISK_SOCKET + ",export="
                        + export + access(readOnly));
    }

    private static String access(boolean readOnly) {
        return ",read-only=" + (readOnly ? "on" : "off") + ",discard=unmap";
    }

    private static String rate(String option, Rate rate) {
        return rate.perSecond() > 0 ? "," + option + "=" + rate.perSecond() : "";
    }

    /** Returns null for a fixed device. */
    private static Integer slot(MachineSpec machine, String device) {
        return machine.layout() == null ? null : machine.layout().slots().get(device);
    }

    /** Without legacy I/O ports and a boot ROM, the devices of all slots fit into the bridge's address windows. */
    private static QemuOption inSlot(QemuOption option, Integer slot) {
        if (slot == null
                || !option.isDevice()
                || !option.value().split(",", 2)[0].endsWith("-pci")) {
            return option;
        }
        // vhost-user-fs has no legacy interface, and rejects the property.
        String modern = option.value().startsWith("vhost-user-fs-") ? "" : ",disable-legacy=on";
        return QemuOption.device(option.value() + (option.id() == null ? ",id=slot-" + slot : "") + modern
                + ",romfile=,bus=slots,addr=" + Integer.toHexString(slot + 1));
    }
}
