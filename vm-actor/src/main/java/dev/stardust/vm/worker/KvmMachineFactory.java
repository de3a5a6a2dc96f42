package dev.stardust.vm.worker;

import dev.stardust.hypervisor.machine.DevicePart;
import dev.stardust.hypervisor.machine.KvmMachine;
import dev.stardust.hypervisor.machine.MachineListener;
import dev.stardust.hypervisor.machine.ReadyCores;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.net.NetDevice;
import dev.stardust.vm.device.SharedFolder;
import dev.stardust.vm.disk.DiskOpener;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Creates machines on Stardust's own KVM-based VMM, inside the worker process. */
final class KvmMachineFactory implements MachineFactory {
    private final DiskOpener opener;
    private final ReadyCores cores;

    KvmMachineFactory(DiskOpener opener, ReadyCores cores) {
        this.opener = opener;
        this.cores = cores;
    }

    @Override
    public BuiltMachine create(CreateMachine spec, MachineListener listener, EventSink events) throws IOException {
        BuiltMachine built = build(spec, listener, events);
        if (spec.persistent() != null) {
            addMemory((KvmMachine) built.machine(), spec.persistent());
        }
        if (spec.arrives()) {
            awaitPages((KvmMachine) built.machine(), spec);
        }
        return built;
    }

    private BuiltMachine build(CreateMachine spec, MachineListener listener, EventSink events) throws IOException {
        Resources opened = new Resources();
        try {
            MachineParts parts = new MachineParts(spec, opener, events, opened);
            List<BlockBackend> disks = parts.disks();
            KvmMachine machine = KvmMachine.create(spec.machineSpec(), disks, devices(parts), listener, cores);
            return BuiltMachine.of(machine, disks);
        } catch (IOException | RuntimeException e) {
            opened.closeAfter(e);
            throw e;
        }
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
        boolean confined = System.getProperty(WorkerRuntime.CONFINED) != null;
        try {
            machine.memory()
                    .arrivesBy(new ArrivingRam(machine.memory(), Path.of(spec.base()), spec.folder(), confined));
        } catch (IOException e) {
            machine.destroy().toCompletableFuture().join();
            throw e;
        }
    }

    private static List<DevicePart> devices(MachineParts parts) throws IOException {
        List<DevicePart> made = new ArrayList<>();
        Devices devices = parts.spec().devices();
        for (int i = 0; i < devices.nics().size(); i++) {
            made.add(devices.nics().get(i).ofKvm(i));
            parts.opened().add(made.get(i).device());
            if (expectsNewIdentity(parts.spec()) && made.get(i).device() instanceof NetDevice network) {
                network.expectCopy();
            }
        }
        devices.forEachOther((kind, settings) ->
                made.add(new DevicePart(kind.name(), parts.opened().add(kind.ofKvm(settings, parts)))));
        for (SharedFolder folder : devices.folders()) {
            DevicePart part = folder.ofKvm(parts.folder());
            parts.opened().add(part.device());
            made.add(part);
        }
        return made;
    }

    /**
     * Whether the VM resumes saved state outside a migration and may have a guest agent that will receive a new
     * identity.
     */
    private static boolean expectsNewIdentity(CreateMachine spec) {
        return spec.base() != null
                && spec.tag().isEmpty()
                && spec.devices().others().containsKey("vsock");
    }
}
