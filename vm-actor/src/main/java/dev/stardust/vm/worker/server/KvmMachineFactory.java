package dev.stardust.vm.worker.server;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.machine.DevicePart;
import dev.stardust.hypervisor.machine.KvmMachine;
import dev.stardust.hypervisor.machine.MachineListener;
import dev.stardust.hypervisor.machine.ReadyCores;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.memory.PrivateRam;
import dev.stardust.hypervisor.memory.SharedWindow;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.net.NetDevice;
import dev.stardust.hypervisor.virtio.pmem.PmemDevice;
import dev.stardust.vm.spec.device.DeviceKind;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.device.SharedDirectory;
import dev.stardust.vm.spec.driver.DaxWindow;
import dev.stardust.vm.worker.disk.DiskOpener;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.LazyRam;
import dev.stardust.vm.worker.protocol.PersistentBlock;
import dev.stardust.vm.worker.protocol.Protocol;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** Creates machines on Stardust's own KVM-based VMM, inside the worker process. */
final class KvmMachineFactory implements MachineFactory, DeviceMaker<DevicePart> {
    private final DiskOpener opener;
    private final ReadyCores cores;

    KvmMachineFactory(DiskOpener opener, ReadyCores cores) {
        this.opener = opener;
        this.cores = cores;
    }

    @Override
    public BuiltMachine create(CreateMachine spec, MachineListener listener, EventSink events) throws IOException {
        BuiltMachine built = build(spec, listener, events);
        if (Boolean.TRUE.equals(spec.agent())) {
            ((KvmMachine) built.machine()).skipPauses();
        }
        if (spec.mergesPages()) {
            allowMerging((KvmMachine) built.machine());
        }
        if (spec.persistent() != null) {
            addMemory((KvmMachine) built.machine(), spec.persistent());
        }
        if (LazyFile.is(spec.base())) {
            awaitPages((KvmMachine) built.machine(), spec);
        }
        return built;
    }

    private static void allowMerging(KvmMachine machine) {
        try {
            PrivateRam.allowMerging(machine.memory());
        } catch (RuntimeException e) {
            machine.destroy().toCompletableFuture().join();
            throw e;
        }
    }

    private BuiltMachine build(CreateMachine spec, MachineListener listener, EventSink events) throws IOException {
        Resources opened = new Resources();
        try {
            MachineParts parts = new MachineParts(spec, opener, events, opened);
            List<BlockBackend> disks = parts.disks();
            List<DevicePart> devices = create(parts, name -> true);
            if (spec.window() != null) {
                devices.add(window(spec, opened));
            }
            for (DevicePart part : devices) {
                if (expectsNewIdentity(spec) && part.device() instanceof NetDevice network) {
                    network.expectCopy();
                }
            }
            KvmMachine machine =
                    KvmMachine.create(spec.machineSpec(), spec.backends(disks, true), devices, listener, cores);
            return BuiltMachine.of(machine, disks, new HardwareChanger<>(machine::hotplug, this, opener));
        } catch (IOException | RuntimeException e) {
            opened.closeAfter(e);
            throw e;
        }
    }

    private static DevicePart window(CreateMachine spec, Resources opened) throws IOException {
        DaxWindow files = spec.window();
        SharedWindow window = opened.add(new SharedWindow(files.guestAddress(), files.sizeBytes()));
        if (files.loadsLazily()) {
            // Lazily loaded RAM is set up later, and still needs userfaultfd.
            window.loadLazily(new LazyRam(window, files, spec.directory(), isConfined() && !LazyFile.is(spec.base())));
        } else {
            for (DaxWindow.Part part : files.parts()) {
                int fd = Libc.open(part.file(), OpenFlags.READ_ONLY);
                try {
                    window.map(part.offset(), part.sizeBytes(), fd, 0);
                } finally {
                    Libc.C.close(fd);
                }
            }
        }
        if (!isConfined() || receivesFiles(spec)) {
            WindowReplacer.attach(window, files, spec.directory());
        }
        return new DevicePart(DaxWindow.DEVICE, new PmemDevice(window));
    }

    private static boolean receivesFiles(CreateMachine spec) {
        String limits = System.getProperty(Protocol.CONFINED);
        return Protocol.RECEIVES_FILES.equals(limits.equals(Protocol.ANY_VM) ? Protocol.limitsOf(spec) : limits);
    }

    private static boolean isConfined() {
        return System.getProperty(Protocol.CONFINED) != null;
    }

    private static void addMemory(KvmMachine machine, PersistentBlock block) {
        Resources opened = new Resources();
        opened.add(() -> machine.destroy().toCompletableFuture().join());
        try {
            machine.addPciBus();
            machine.addMemory(opened.add(block.create()));
        } catch (RuntimeException e) {
            opened.closeAfter(e);
            throw e;
        }
    }

    private static void awaitPages(KvmMachine machine, CreateMachine spec) throws IOException {
        try {
            machine.memory()
                    .arrivesBy(new LazyRam(
                            machine.memory(),
                            Path.of(spec.base()),
                            spec.directory(),
                            isConfined(),
                            spec.mergesPages()));
        } catch (IOException e) {
            machine.destroy().toCompletableFuture().join();
            throw e;
        }
    }

    @Override
    public DevicePart network(Nic nic, int index, MachineParts parts) {
        return opened(nic.ofKvm(index), parts);
    }

    @Override
    public DevicePart directory(SharedDirectory directory, MachineParts parts) {
        return opened(directory.ofKvm(parts.directory()), parts);
    }

    @Override
    public DevicePart other(DeviceKind kind, JsonNode settings, MachineParts parts) throws IOException {
        return opened(new DevicePart(kind.name(), kind.ofKvm(settings, parts)), parts);
    }

    private static DevicePart opened(DevicePart part, MachineParts parts) {
        parts.opened().add(part.device());
        return part;
    }

    /**
     * Whether the VM resumes saved state outside a migration and may have a guest agent that will receive a new
     * identity.
     */
    private static boolean expectsNewIdentity(CreateMachine spec) {
        return spec.base() != null
                && !spec.wakes()
                && spec.tag().isEmpty()
                && spec.devices().others().containsKey("vsock");
    }
}
