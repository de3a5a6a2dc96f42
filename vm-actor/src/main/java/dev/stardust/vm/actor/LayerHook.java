package dev.stardust.vm.actor;

import dev.stardust.vm.image.LayerFiles;
import dev.stardust.vm.start.BlockingTasks.Step;
import java.io.IOException;

/** The files of a VM's image layers, which a guest maps through its DAX window and a container mounts. */
record LayerHook(HostServices host) implements VmHook {
    @Override
    public void release(VmRecord vm, Step next) throws IOException {
        next.run();
        LayerFiles files = host.disks.layerFiles();
        if (vm.state().rests() || (vm.state() == VmState.SLEEPING && files.areInMemory())) {
            files.release(host.directory(vm.name()));
        }
    }
}
