package dev.stardust.hypervisor.machine;

import static dev.stardust.hypervisor.machine.MachineException.require;

import dev.stardust.hypervisor.boot.AcpiHotplug;
import dev.stardust.hypervisor.kvm.KvmVcpu;
import dev.stardust.hypervisor.memory.MemoryRegion;
import dev.stardust.hypervisor.platform.HotplugController;
import dev.stardust.hypervisor.platform.PowerController;
import dev.stardust.hypervisor.virtio.mem.MemoryDevice;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** The state and the single steps of hotplug for a machine with a layout. No step waits for the guest. */
final class HotplugHardware {
    private final MachineSpec spec;

    /** The layout at creation. Only its limits stay valid. */
    private final MachineLayout layout;

    private final MachineCore core;
    private final VcpuThreads threads;
    private final MachineDevices devices;
    private final HotplugController controller;
    private final Map<Integer, MemoryDevice> memoryDevices = new HashMap<>();

    /** Null without headroom. */
    private final HotplugMemory memory;

    /** Attaches the layout's virtio-mem devices. Its other devices must already be attached. */
    HotplugHardware(
            MachineSpec spec, MachineCore core, VcpuThreads threads, MachineDevices devices, PowerController power) {
        this.spec = spec;
        this.core = core;
        this.threads = threads;
        this.devices = devices;
        layout = spec.layout();
        memory = layout.headroomMib() == 0
                ? null
                : new HotplugMemory(core.memory().plugged(), core.slots(), threads);
        for (int node = 0; node < layout.sockets(); node++) {
            Integer slot = layout.slots().get(MachineLayout.memoryDevice(node));
            if (slot != null) {
                plugMemoryDevice(node, slot);
            }
            requestMemory(node, layout.addedMib().get(node));
        }
        List<Integer> slots =
                layout.slots().keySet().stream().map(devices::slotOf).toList();
        controller = new HotplugController(mask(layout.cpus()), mask(slots), power::signalHotplug);
    }

    private static int mask(List<Integer> bits) {
        return bits.stream().mapToInt(bit -> 1 << bit).sum();
    }

    HotplugController controller() {
        return controller;
    }

    MachineDevices devices() {
        return devices;
    }

    AcpiHotplug acpi() {
        List<AcpiHotplug.Cpu> cpus = IntStream.range(0, layout.maxCpus())
                .mapToObj(cpu ->
                        new AcpiHotplug.Cpu(layout.apicId(cpu), cpu / layout.coresPerSocket(), controller.hasCpu(cpu)))
                .toList();
        List<MemoryRegion> ram = core.memory().regions();
        return new AcpiHotplug(
                cpus, devices.freeSlots(), ram.get(ram.size() - 1).end());
    }

    /** Adds a parked vCPU. */
    void addCpu(int cpu) {
        require(cpu >= 0 && cpu < layout.maxCpus(), "it has a maximum of " + layout.maxCpus() + " vCPUs");
        require(!controller.hasCpu(cpu), "the vCPU is already present");
        KvmVcpu vcpu = core.cpus().add(cpu);
        try {
            threads.add(cpu, vcpu);
        } catch (RuntimeException | Error e) {
            core.cpus().remove(cpu);
            throw e;
        }
    }

    void requestEject(int cpu) {
        require(cpu != 0, "the boot vCPU cannot be removed");
        require(core.cpus().all().containsKey(cpu), "the vCPU is not present");
        controller.requestEject(cpu);
    }

    /** Withdraws the eject request, and removes the vCPU if the guest has ejected it. */
    boolean removeIfEjected(int cpu) {
        controller.endEject();
        if (controller.hasCpu(cpu)) {
            return false;
        }
        threads.remove(cpu);
        core.cpus().remove(cpu);
        return true;
    }

    void plugMemoryDevice(int node, int slot) {
        require(
                memory != null && node >= 0 && node < layout.sockets(),
                "it has no memory headroom on NUMA node " + node);
        MemoryDevice device = new MemoryDevice(
                core.memory(),
                memory,
                node,
                layout.regionAddress(spec.memoryMib(), node),
                (long) layout.headroomMib() << 20);
        devices.plug(slot, new DevicePart(MachineLayout.memoryDevice(node), device));
        memoryDevices.put(node, device);
    }

    void requestMemory(int node, int mib) {
        if (memoryDevices.containsKey(node)) {
            memoryDevices.get(node).request((long) mib << 20);
        } else {
            require(mib == 0, "NUMA node " + node + " has no virtio-mem device");
        }
    }

    int pluggedMib(int node) {
        return memoryDevices.containsKey(node) ? (int) (memoryDevices.get(node).pluggedBytes() >> 20) : 0;
    }

    boolean removeIfReleased(String key) {
        int slot = devices.slotOf(key);
        require(
                slot < MachineLayout.SLOTS && !(devices.withKey(key) instanceof MemoryDevice),
                "the device is not removable");
        boolean removed = devices.unplugIfReleased(key);
        if (removed) {
            controller.removeSlot(slot);
        }
        return removed;
    }

    private HotplugState state(int insertedCpus) {
        return new HotplugState(
                layout.maxCpus(),
                layout.sockets(),
                layout.headroomMib(),
                controller.cpus(),
                controller.slots(),
                insertedCpus);
    }

    void save(StateWriter out) {
        out.add(StateSection.HOTPLUG, 0, state(controller.insertedCpus()).toBytes());
        if (memory != null) {
            memory.save(out);
        }
    }

    /** Call this before restoring vCPUs and devices, whose state may point into plugged memory. */
    void restore(StateReader in) {
        HotplugState saved = HotplugState.read(in.bytes(StateSection.HOTPLUG, 0));
        HotplugState own = state(saved.insertedCpus());
        if (!saved.equals(own)) {
            throw new MachineException(
                    "the saved machine state is for a machine with " + saved + ", but this machine has " + own);
        }
        controller.offerCpus(saved.insertedCpus());
        if (memory != null) {
            memory.restore(in);
        }
    }
}
