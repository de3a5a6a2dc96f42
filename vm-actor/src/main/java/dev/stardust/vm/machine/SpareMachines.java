package dev.stardust.vm.machine;

import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.vm.guest.GuestWarmUp;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;

/** Creates, hands over and destroys the machines of {@link SpareGuests} on this host. */
public record SpareMachines(
        Host host,
        BiFunction<PlacedVm, StartSource.Restore, CompletionStage<RemoteMachine>> resume,
        SavedMemories memories,
        Workers workers,
        HostDisks disks,
        SpareLinks links,
        BlockingTasks blocking)
        implements SpareGuests.Machines<RemoteMachine> {
    /** The operations of the host that spare guests need. */
    public interface Host {
        /** Returns the placement under which a spare guest runs until a VM takes it over. */
        PlacedVm placeSpare(ResolvedSpec spare, String workerGroup);

        /** Deletes all files and networks of a VM or spare guest. */
        CompletionStage<Void> delete(String vm);
    }

    @Override
    public CompletionStage<RemoteMachine> prepare(ResolvedSpec spec, String workerGroup) {
        Path directory = disks.directories().of(spec.name());
        return blocking.get(() -> Files.createDirectories(directory))
                .thenCompose(made -> resume.apply(host.placeSpare(spec, workerGroup), cachedBoot(spec)))
                .thenCompose(machine -> GuestWarmUp.run(directory, spec, blocking.executor())
                        // A guest that already has an identity runs different code, so warm up twice.
                        .thenCompose(once -> GuestWarmUp.run(directory, spec, blocking.executor()))
                        .thenCompose(done -> machine.pause())
                        .thenApply(paused -> machine));
    }

    @Override
    public CompletionStage<RemoteMachine> handOver(String spare, RemoteMachine machine, PlacedVm vm) {
        return blocking.get(() -> giveDirectory(spare, vm.spec()))
                .thenCompose(directory -> workers.rename(machine, vm.name(), vm.epoch()))
                .thenCompose(renamed -> renamed.resume().thenApply(runs -> renamed));
    }

    /**
     * Renames the directory instead of moving its files, because QEMU is confined to it. The worker finds it through a
     * link.
     */
    private Path giveDirectory(String spare, ResolvedSpec vm) throws IOException {
        // The memory file may have been evicted while no VM used it.
        memories.memory(cachedBoot(vm).saved());
        Path from = disks.directories().of(spare);
        Path to = disks.directories().of(vm.name());
        // The move replaces only an empty directory.
        Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
        links.add(spare, vm.name());
        disks.takeOver(vm, to);
        disks.release(spare, from);
        return to;
    }

    @Override
    public CompletionStage<Void> undoHandOver(String vm) {
        return destroyMachine(vm)
                .thenCompose(ended ->
                        blocking.run(() -> DiskLayers.clear(disks.directories().of(vm))));
    }

    @Override
    public CompletionStage<Void> destroy(String spare) {
        return destroyMachine(spare).thenCompose(ended -> host.delete(spare));
    }

    private CompletionStage<Void> destroyMachine(String name) {
        return workers.machine(name)
                .map(machine -> machine.destroy().exceptionally(gone -> null))
                .orElseGet(() -> CompletableFuture.completedStage(null));
    }

    /** Spare guests exist only for VMs that resume from a cached boot. */
    private static StartSource.Restore cachedBoot(ResolvedSpec spec) {
        return (StartSource.Restore) StartSource.of(spec);
    }
}
