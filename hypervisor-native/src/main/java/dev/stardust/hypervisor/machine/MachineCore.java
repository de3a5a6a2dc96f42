package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.kvm.CpuFeatureSet;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.kvm.KvmSystem;
import dev.stardust.hypervisor.kvm.KvmVm;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryLayout;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * The part of a machine that does not depend on its name, kernel or devices: RAM, the KVM VM, its interrupt chips and
 * its vCPUs, in their power-on state. Memory slots are created before the interrupt chips because that order is faster.
 * Resources are closed in reverse order.
 */
final class MachineCore implements AutoCloseable {
    static final long TSS_ADDRESS = 0xfffb_d000L;
    static final long TSS_BYTES = 0x3000;
    static final long IDENTITY_MAP_ADDRESS = 0xfffb_c000L;

    /**
     * The parameters that determine whether two machine cores are interchangeable.
     *
     * @param base the file with the initial RAM content, or null for zeroed RAM
     * @param layout the vCPUs and the headroom, without devices or added memory
     */
    record Shape(int memoryMib, Path base, MachineLayout layout, CpuTemplate cpu, CpuFeatureSet features) {
        Shape(int memoryMib, Path base, int vcpus, CpuTemplate cpu) {
            this(memoryMib, base, fixed(vcpus), cpu, null);
        }

        private static MachineLayout fixed(int vcpus) {
            return new MachineLayout(vcpus, IntStream.range(0, vcpus).boxed().toList(), 0, List.of(0), Map.of());
        }

        static Shape of(MachineSpec spec) {
            MachineLayout full = spec.layout() == null ? fixed(spec.vcpus()) : spec.layout();
            MachineLayout bare = new MachineLayout(
                    full.maxCpus(), full.cpus(), full.headroomMib(), Collections.nCopies(full.sockets(), 0), Map.of());
            return new Shape(spec.memoryMib(), spec.base(), bare, spec.cpu(), spec.features());
        }
    }

    private final Shape shape;
    private final Resources resources;
    private final GuestMemory memory;
    private final KvmVm vm;
    private final MemorySlots slots;
    private final MachineCpus cpus;

    private MachineCore(Shape shape, Resources resources) {
        this.shape = shape;
        this.resources = resources;
        KvmSystem kvm = KvmSystem.shared();
        memory = resources.add(openMemory(shape));
        vm = resources.add(kvm.createVm());
        // Closing the VM waits, unkillably, for KVM's asynchronous page faults, and those wait for the lazy loader.
        resources.add(memory::stopLoading);
        vm.setTssAddress(TSS_ADDRESS, IDENTITY_MAP_ADDRESS);
        slots = new MemorySlots(vm, memory);
        vm.createIrqchip();
        cpus = new MachineCpus(vm, shape.layout(), shape.cpu(), shape.features(), kvm.supportedCpuid());
    }

    /**
     * Creates a core. No resources are leaked on failure.
     *
     * @throws MachineException if the base's memory file cannot be mapped
     */
    static MachineCore build(Shape shape) {
        Resources resources = new Resources();
        try {
            return new MachineCore(shape, resources);
        } catch (RuntimeException | Error e) {
            resources.closeAfter(e);
            throw e;
        }
    }

    private static GuestMemory openMemory(Shape shape) {
        MemoryLayout layout = MemoryLayout.of((long) shape.memoryMib() << 20)
                .withHotplug(
                        shape.layout().regionAddress(shape.memoryMib(), 0),
                        (long) shape.layout().totalHeadroomMib() << 20);
        try {
            return shape.base() == null ? GuestMemory.create(layout) : GuestMemory.fromBase(shape.base(), layout);
        } catch (IOException e) {
            throw new MachineException("cannot map the base " + shape.base() + ": " + e.getMessage(), e);
        }
    }

    Shape shape() {
        return shape;
    }

    GuestMemory memory() {
        return memory;
    }

    KvmVm vm() {
        return vm;
    }

    MemorySlots slots() {
        return slots;
    }

    MachineCpus cpus() {
        return cpus;
    }

    @Override
    public void close() {
        resources.close();
    }
}
