package dev.stardust.vm.actor;

import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.worker.RemoteMachine;
import dev.stardust.vm.worker.Workers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;

/** Creates, hands over and destroys the machines of {@link SpareGuests} on this host. */
final class SpareMachines implements SpareGuests.Machines<RemoteMachine> {
    private final LocalVmHost host;
    private final Workers workers;
    private final VmDisks disks;
    private final SpareLinks links;
    private final Executor blocking;

    SpareMachines(LocalVmHost host, Workers workers, VmDisks disks, SpareLinks links, Executor blocking) {
        this.host = host;
        this.workers = workers;
        this.disks = disks;
        this.links = links;
        this.blocking = blocking;
    }

    @Override
    public CompletionStage<RemoteMachine> prepare(ResolvedSpec spec) {
        Path folder = host.folder(spec.name());
        return host.get(() -> Files.createDirectories(folder))
                .thenCompose(made -> host.restored(VmRecord.of(spec.name(), spec, 0, VmState.STARTING, "")))
                .thenCompose(machine -> GuestWarmUp.run(folder, spec, blocking)
                        // A guest that already has an identity runs different code, so warm up twice.
                        .thenCompose(once -> GuestWarmUp.run(folder, spec, blocking))
                        .thenCompose(done -> machine.pause())
                        .thenApply(paused -> machine));
    }

    @Override
    public CompletionStage<RemoteMachine> handOver(String spare, RemoteMachine machine, VmRecord vm) {
        return host.get(() -> giveFolder(spare, vm.spec()))
                .thenCompose(folder -> workers.rename(machine, vm.name(), vm.epoch()))
                .thenCompose(renamed -> renamed.resume().thenApply(runs -> renamed));
    }

    /**
     * Renames the directory instead of moving its files, because QEMU is confined to it. The worker finds it through a
     * link.
     */
    private Path giveFolder(String spare, ResolvedSpec vm) throws IOException {
        host.requireMemoryFile(vm); // The memory file may have been evicted while no VM used it.
        Path from = host.folder(spare);
        Path to = host.folder(vm.name());
        // The move replaces only an empty directory.
        Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
        links.add(spare, vm.name());
        disks.takeOver(vm, to);
        disks.release(spare, from);
        return to;
    }

    @Override
    public CompletionStage<Void> undoHandOver(String vm) {
        return destroyMachine(vm).thenCompose(ended -> host.unmake(vm, false, true));
    }

    @Override
    public CompletionStage<Void> end(String spare) {
        return destroyMachine(spare).thenCompose(ended -> host.delete(spare));
    }

    private CompletionStage<Void> destroyMachine(String name) {
        return workers.machine(name)
                .map(machine -> machine.destroy().exceptionally(gone -> null))
                .orElseGet(() -> CompletableFuture.completedStage(null));
    }
}
