package dev.stardust.ops.workload.snapshot;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Effects;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Snapshots.Restore;
import dev.stardust.ops.resource.Snapshots.Restored;
import dev.stardust.ops.workload.deployment.PreparedDeploy;
import dev.stardust.ops.workload.deployment.VmStarter;
import dev.stardust.ops.workload.vm.VmService;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/**
 * Restores a VM to one of its snapshots, or resets it to its initial state. The VM's current state is saved as a snapshot
 * first, unless the request discards it.
 */
public record VmRestorer(
        Supplier<StateCache> stateCache, Supplier<SnapshotCoordinator> snapshots, VmStarter starter, VmService vms) {

    public CompletionStage<Restored> restore(String vm, Restore request, Job job) {
        return stateCache.get().current().thenCompose(state -> {
            String source = withMemory(state, request.snapshot());
            SnapshotEntry snapshot = SnapshotCoordinator.find(state, source);
            requireOwn(state, vm, snapshot, request);
            String name = request.snapshot();
            Boolean earlierVm = snapshot.hasOwner(state) ? null : true;
            UnaryOperator<VmEntry> restored = entry -> entry.back(restoredSpec(snapshot, source, entry), source);
            // Whether a snapshot without disks is restored or the VM only reboots is decided later.
            return saveCurrentState(vm, name, request.forget(), snapshot.part() == null ? restored : null)
                    .thenCompose(kept -> whyNotResumable(state, snapshot).thenCompose(why -> {
                        CompletionStage<?> started = why.isPresent() ? vms.reboot(vm) : recreate(vm, restored, job);
                        return started.thenCompose(done -> requireUp(vm, "snapshot " + name + " was restored", kept))
                                .thenApply(up -> new Restored(
                                        vm,
                                        name,
                                        kept,
                                        why.orElse(null),
                                        earlierVm,
                                        why.isPresent()
                                                ? null
                                                : note(
                                                        snapshot,
                                                        name,
                                                        source,
                                                        restored.apply(
                                                                state.vms().get(vm)))));
                    }));
        });
    }

    private static void requireOwn(ClusterState state, String vm, SnapshotEntry snapshot, Restore request) {
        state.placed(vm);
        if (!snapshot.spec().name().equals(vm)) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "cannot restore " + vm + ": snapshot " + request.snapshot() + " belongs to VM "
                            + snapshot.spec().name()
                            + ". To start a new VM from it, run 'stardust run --name NAME --from "
                            + request.snapshot() + "'");
        }
    }

    public CompletionStage<Effects> effectsOfRestore(String vm, Restore request) {
        return stateCache.get().current().thenApply(state -> {
            String source = withMemory(state, request.snapshot());
            SnapshotEntry snapshot = SnapshotCoordinator.find(state, source);
            requireOwn(state, vm, snapshot, request);
            UnaryOperator<VmEntry> restored = entry -> entry.back(restoredSpec(snapshot, source, entry), source);
            boolean hasDisks = snapshot.part() == null;
            requireRestorable(state, vm, hasDisks ? restored : null);
            Effects.Action loss = request.forget() ? Effects.Action.DELETES : Effects.Action.REPLACES;
            Effects.Builder effects = new Effects.Builder()
                    .add(loss, hasDisks ? "the current disks and memory of {}" : "the current memory of {}", vm)
                    .add(Effects.Action.RESTARTS, "{}: its connections break", vm);
            for (VolumeMount volume :
                    restored.apply(state.vms().get(vm)).spec().extras().volumes()) {
                if (hasDisks && volume.rollsBack()) {
                    effects.add(loss, "the current content of volume(s) {}", volume.name());
                } else {
                    effects.add(Effects.Action.KEEPS, "volume(s) {}", volume.name());
                }
            }
            if (!request.forget()) {
                effects.add(Effects.Action.KEEPS, "the current state of {} as a new snapshot", vm);
            }
            return effects.build();
        });
    }

    /**
     * Returns the memory snapshot that was taken with a device snapshot and has the same state, or else the argument.
     */
    private static String withMemory(ClusterState state, String name) {
        SnapshotEntry snapshot = SnapshotCoordinator.find(state, name);
        if (snapshot.part() == null || snapshot.ran()) {
            return name;
        }
        return state.all(Kind.SNAPSHOTS).entrySet().stream()
                .filter(other -> other.getValue().ran() && other.getValue().isSimultaneous(snapshot))
                .map(Map.Entry::getKey)
                .findFirst()
                .orElse(name);
    }

    /** The VM keeps its current host directories, because it may have moved to another host since the snapshot. */
    static ResolvedSpec restoredSpec(SnapshotEntry snapshot, String name, VmEntry vm) {
        ResolvedSpec spec = snapshot.back(name);
        return snapshot.spec().extras().folders().isEmpty()
                ? spec
                : spec.withDirectories(vm.spec().extras().folders());
    }

    private static String note(SnapshotEntry snapshot, String requested, String source, VmEntry restored) {
        if (snapshot.ran() && restored.spec().memory() == null) {
            return "It boots from the saved disks, because the saved network interfaces do not fit its current cluster network settings.";
        }
        if (!requested.equals(source)) {
            return "Its memory comes from snapshot " + source + ".";
        }
        if (snapshot.ran()) {
            return null;
        }
        if (snapshot.spec().extras().usesNfs()) {
            return snapshot.spec().extras().fileServer()
                    ? "It boots from the saved disks. Restart the VMs that mount its volume."
                    : "It boots from the saved disks. Its shared volumes were not rolled back.";
        }
        return snapshot.spec().extras().folders().isEmpty()
                ? "It boots from the saved disks, because the snapshot has no memory."
                : "It boots from the saved disks, because memory cannot be saved with a host directory. The files in host directories were not rolled back.";
    }

    /** Returns why the VM cannot resume from a snapshot that has no disks, or empty if it can. */
    private CompletionStage<Optional<String>> whyNotResumable(ClusterState state, SnapshotEntry snapshot) {
        if (snapshot.part() == null) {
            return CompletableFuture.completedStage(Optional.empty());
        }
        if (!snapshot.ran()) {
            return CompletableFuture.completedStage(
                    Optional.of(
                            "the snapshot has device state but no memory, so it cannot be resumed. Take device snapshots with --with-memory"));
        }
        return snapshots
                .get()
                .keep(state, snapshot.spec().name(), new SnapshotOptions(false, true, 0))
                .thenApply(now -> snapshot.unfitFor(now.spec()));
    }

    public CompletionStage<Restored> reset(String vm, Snapshots.Reset request, Job job) {
        // A failover from one of the earlier snapshots would undo the reset.
        UnaryOperator<VmEntry> reset = entry -> {
            ResolvedSpec made = entry.asMade().spec();
            StoredSave regions = Objects.requireNonNullElse(made.extras().regions(), StoredSave.EMPTY);
            return entry.asMade().with(made.withRegions(regions)).at(null);
        };
        return saveCurrentState(vm, "its initial state", request.forget(), reset)
                .thenCompose(kept -> recreate(vm, reset, job)
                        .thenCompose(done -> requireUp(vm, "the reset has finished", kept))
                        .thenApply(up -> new Restored(vm, null, kept)));
    }

    /** @param kept the snapshot of the state before the request, or null */
    private CompletionStage<Void> requireUp(String vm, String done, String kept) {
        return vms.watch()
                .requireUp(List.of(vm), done + (kept == null ? "" : " (the earlier state is saved as " + kept + ")"));
    }

    /**
     * Checks that the VM can be restored, and saves its current state. Returns the new snapshot's name, or null with
     * {@code forget}.
     *
     * @param change planned first if not null, so that a refused restore leaves no snapshot
     */
    private CompletionStage<String> saveCurrentState(
            String vm, String where, boolean forget, UnaryOperator<VmEntry> change) {
        return stateCache.get().current().thenCompose(state -> {
            requireRestorable(state, vm, change);
            // SnapshotEntry recognizes automatic snapshots by the start of this message.
            SnapshotCoordinator.Label label =
                    new SnapshotCoordinator.Label(null, "before it went back to " + where, false, false, null, true);
            return forget
                    ? CompletableFuture.completedStage(null)
                    : snapshots.get().create(vm, SnapshotOptions.WHOLE, label).thenApply(Map.Entry::getKey);
        });
    }

    private static void requireRestorable(ClusterState state, String vm, UnaryOperator<VmEntry> change) {
        state.requireAlive(vm);
        if (state.vms().get(vm).passing() != null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot restore or reset VM " + vm
                            + ": it was started with --rm, so stopping it for the restore would remove it. Start a new VM"
                            + " instead, for example with 'stardust run --from SNAPSHOT'");
        }
        if (change != null) {
            new PreparedDeploy("", List.of(change.apply(state.vms().get(vm))), DeployOptions.back(vm)).dryRun(state);
        }
    }

    private CompletionStage<Plan> recreate(String vm, UnaryOperator<VmEntry> then, Job job) {
        return stateCache.get().current().thenCompose(now -> {
            now.placed(vm);
            return starter.start(now, List.of(then.apply(now.vms().get(vm))), DeployOptions.back(vm), job);
        });
    }
}
