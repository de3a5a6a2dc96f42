package dev.stardust.vm.host.hook;

import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.boot.LayerFiles;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.HostServices;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.DaxWindows;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.state.StartSource;
import java.io.IOException;

/** The files of a VM's image layers, which a guest maps through its DAX window and a container mounts. */
record LayerHook(HostServices host) implements VmHook {
    @Override
    public void prepare(Preparation machine) throws IOException {
        DaxWindows windows = host.requests().windows();
        if (machine.replacesMachine) {
            windows.release(machine.spec.name());
        }
        if (machine.hasGuest) {
            machine.window = windows.prepare(
                    machine.spec, machine.loadsLazily || !(machine.source instanceof StartSource.Restore));
        }
    }

    @Override
    public void release(VmRecord vm, Step next) throws IOException {
        next.run();
        LayerFiles files = host.disks().layerFiles();
        if (vm.state().rests() || (vm.state() == VmState.SLEEPING && files.areInMemory())) {
            files.release(host.directory(vm.name()));
        }
    }

    @Override
    public void delete(String vm, Step next) throws IOException {
        host.requests().windows().release(vm);
        next.run();
    }
}
