package dev.stardust.vm.worker.server;

import dev.stardust.hypervisor.machine.MachineException;
import dev.stardust.hypervisor.machine.MachineListener;
import dev.stardust.hypervisor.machine.Resources;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.vm.worker.container.ContainerMachine;
import dev.stardust.vm.worker.disk.DiskOpener;
import dev.stardust.vm.worker.protocol.CreateMachine;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Creates the worker's side of containers. */
record ContainerMachineFactory(DiskOpener opener) implements MachineFactory {
    @Override
    public BuiltMachine create(CreateMachine spec, MachineListener listener, EventSink events) throws IOException {
        Resources opened = new Resources();
        try {
            List<BlockBackend> disks = new MachineParts(spec, opener, events, opened).disks();
            return new BuiltMachine(
                    new ContainerMachine(spec.machineSpec(), disks, listener, opened),
                    state -> CompletableFuture.failedStage(
                            new MachineException("a container cannot resume a saved state")),
                    disks);
        } catch (IOException | RuntimeException e) {
            opened.closeAfter(e);
            throw e;
        }
    }
}
