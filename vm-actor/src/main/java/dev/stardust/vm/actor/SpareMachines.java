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

/** Makes the machines of {@link SpareGuests} on this host, hands them over and ends them. */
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
                .thenCompose(machine -> DryRun.in(folder, spec, blocking)
                        // A guest that has been somebody takes other ways than one that has not.
                        .thenCompose(once -> DryRun.in(folder, spec, blocking))
                        .thenCompose(done -> machine.pause())
                        .thenApply(paused -> machine));
    }

    @Override
    public CompletionStage<RemoteMachine> handOver(String spare, RemoteMachine machine, VmRecord vm) {
        return host.get(() -> giveFolder(spare, vm.spec()))
                .thenCompose(folder -> workers.rename(machine, vm.name(), vm.epoch()))
                .thenCompose(renamed -> renamed.resume().thenApply(runs -> renamed));
    }

    /** The folder itself becomes the VM's, since QEMU is confined to it. Its worker goes on finding it by a link. */
    private Path giveFolder(String spare, ResolvedSpec vm) throws IOException {
        host.requireMemoryFile(vm); // Nothing has kept it while no VM went on from it.
        Path from = host.folder(spare);
        Path to = host.folder(vm.name());
        // Takes the place of an empty folder, and of no other.
        Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
        links.add(spare, vm.name());
        disks.takeOver(vm, to);
        disks.release(spare, from);
        return to;
    }

    @Override
    public CompletionStage<Void> takeBack(String vm) {
        return destroy(vm).thenCompose(ended -> host.unmake(vm, false, true));
    }

    @Override
    public CompletionStage<Void> end(String spare) {
        return destroy(spare).thenCompose(ended -> host.delete(spare));
    }

    private CompletionStage<Void> destroy(String name) {
        return workers.machine(name)
                .map(machine -> machine.destroy().exceptionally(gone -> null))
                .orElseGet(() -> CompletableFuture.completedStage(null));
    }
}
