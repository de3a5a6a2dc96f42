package dev.stardust.vm.machine.hotplug;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.storage.bind.SharedDirectories;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.agrona.BitUtil;

/** Chooses the headroom and the device slots of a VM that is about to boot. */
public final class BootHardware {
    private static final int MIN_DEFAULT_CPUS = 8;
    private static final int MAX_CPUS = 32;
    private static final int MIN_HEADROOM_MIB = 2 << 10;
    private static final int MAX_DEFAULT_HEADROOM_MIB = 64 << 10;

    private BootHardware() {}

    /**
     * Returns the spec with new hardware. A VM that resumes saved memory keeps the hardware of that memory.
     *
     */
    public static ResolvedSpec assign(ResolvedSpec spec) {
        if (!StartSource.of(spec).isColdBoot()) {
            return spec;
        }
        return spec.withHardware(isPossible(spec) ? of(spec) : null);
    }

    /** Adds the balloon of an overcommitted host to a VM that boots, unless the user controls the VM's balloon. */
    public static ResolvedSpec elastic(ResolvedSpec spec) {
        Hardware hardware = spec.extras().hardware();
        return hardware == null
                        || !StartSource.of(spec).isColdBoot()
                        || spec.extras().persistentMemory() != null
                        || hardware.layout().slots().size() == MachineLayout.SLOTS
                        || hardware.layout().slots().containsKey(DeviceKinds.BALLOON)
                ? spec
                : spec.withHardware(hardware.withElasticBalloon());
    }

    /**
     * Adds the virtio-mem device to a VM that boots, because attaching it would take most of the first growth's time. The
     * device is left out if other NUMA nodes open the regions. It is also left out of a VM with host directories, which
     * has no cached boot and would load the driver at each start.
     */
    public static ResolvedSpec readyToGrow(ResolvedSpec spec) {
        Hardware hardware = spec.extras().hardware();
        return hardware == null
                        || !StartSource.of(spec).isColdBoot()
                        || !spec.extras().folders().isEmpty()
                        || hardware.layout().sockets() > 1
                        || hardware.layout().headroomMib() == 0
                        || hardware.layout().slots().size() == MachineLayout.SLOTS
                ? spec
                : spec.withHardware(hardware.withLayout(hardware.layout().withDevice(MachineLayout.memoryDevice(0))));
    }

    static boolean isPossible(ResolvedSpec spec) {
        return spec.linux() != null
                && HostSystem.IS_LINUX
                && spec.hypervisor().driver().has(Capability.HOTPLUG);
    }

    private static Hardware of(ResolvedSpec spec) {
        Shape shape = spec.extras().shape();
        int count = spec.cpus().count();
        List<Integer> perSocket = shape.cpusPerSocket(count);
        int maxCpus = shape.maxCpus() > 0 ? shape.maxCpus() : Math.max(MIN_DEFAULT_CPUS, 2 * count);
        int cores = Math.max(
                Collections.max(perSocket), Math.min(MAX_CPUS, maxCpus + shape.sockets() - 1) / shape.sockets());

        List<Integer> perNode = shape.memoryPerNode(spec.memoryMib());
        int bootMib = perNode.get(0);
        List<Integer> added = IntStream.range(0, shape.sockets())
                .mapToObj(node -> addedMib(perNode.get(node), node == 0 ? bootMib : 0))
                .toList();
        int growthMib = shape.maxMemoryMib() > 0
                ? Math.max(0, shape.maxMemoryMib() - spec.memoryMib())
                : Math.min(Math.max(MIN_HEADROOM_MIB, spec.memoryMib()), MAX_DEFAULT_HEADROOM_MIB);
        int headroomMib = BitUtil.align(spec.memoryMib() - bootMib + growthMib, MachineLayout.REGION_UNIT_MIB);

        MachineLayout layout =
                new MachineLayout(cores * shape.sockets(), cpus(perSocket, cores), headroomMib, added, Map.of());
        for (String device : devices(spec, added)) {
            layout = layout.withDevice(device);
        }
        Map<String, Integer> folders = new HashMap<>();
        for (BindMount directory : spec.extras().folders()) {
            layout = layout.withDevice(SharedDirectories.tag(folders.size()));
            folders.put(directory.path(), folders.size());
        }
        return new Hardware(count, bootMib, layout, List.of(), folders);
    }

    /** Returns the indexes of the first vCPUs of each socket. */
    static List<Integer> cpus(List<Integer> perSocket, int cores) {
        return IntStream.range(0, perSocket.size() * cores)
                .filter(cpu -> cpu % cores < perSocket.get(cpu / cores))
                .boxed()
                .toList();
    }

    /** Returns the memory that a NUMA node needs from its virtio-mem device. */
    static int addedMib(int nodeMib, int bootMib) {
        return BitUtil.align(Math.max(0, nodeMib - bootMib), MachineLayout.MEMORY_UNIT_MIB);
    }

    private static List<String> devices(ResolvedSpec spec, List<Integer> addedMib) {
        List<String> devices = new ArrayList<>(HostDisks.serials(spec));
        devices.removeAll(spec.extras().shape().detached());
        spec.attachedNetworks().forEach(index -> devices.add(Nic.name(index)));
        if (spec.extras().devices().containsKey(DeviceKinds.BALLOON)) {
            devices.add(DeviceKinds.BALLOON);
        }
        IntStream.range(0, addedMib.size())
                .filter(node -> addedMib.get(node) > 0)
                .forEach(node -> devices.add(MachineLayout.memoryDevice(node)));
        return devices;
    }
}
