package dev.stardust.vm.host.hook;

import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.snapshot.Snapshotter;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;

/** The disks that belong to a VM, and the loading of their chunks. */
record DiskHook(HostServices host) implements VmHook {
    @Override
    public VmRecord configure(VmRecord vm, ResolvedSpec replaced, boolean fresh) throws IOException {
        HostDisks.discardDetached(host.records()::spec, vm.spec(), host.directory(vm.name()));
        host.disks().prefetch(vm.spec());
        return vm;
    }

    @Override
    public void prepare(Preparation machine) throws IOException {
        machine.disks.addAll(host.disks().prepare(machine.spec, machine.directory));
    }

    @Override
    public VmRecord recover(VmRecord vm, boolean running) throws IOException {
        if (running) {
            // The node may have died during a snapshot.
            host.workers().machine(vm.name()).ifPresent(machine -> Snapshotter.releaseExport(machine));
            host.disks().resume(vm.spec(), host.directory(vm.name()));
        }
        return vm;
    }

    @Override
    public void deleted(String vm) {
        host.disks().release(vm, host.directory(vm));
    }
}
