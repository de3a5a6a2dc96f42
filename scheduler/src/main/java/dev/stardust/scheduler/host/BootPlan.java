package dev.stardust.scheduler.host;

import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.Change;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DefaultReplication;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MountableVolumes;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SecretReferences;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/** Decides whether a VM of a deployment, or one whose secrets or replication have changed, boots a newer spec than its host has, and records that in the cluster state. */
final class BootPlan {
    private static final long LEADER_TIMEOUT_S = 10;

    /** One at a time, so that VMs that boot together do not count on the same free memory. */
    private static final AsyncPermits REPLICATING = new AsyncPermits(1);

    private BootPlan() {}

    /**
     * Returns the newer spec to boot, if any. The local cluster state may lag behind a deploy, so it only decides
     * whether to ask the leader. Without a leader the VM boots unchanged.
     */
    static CompletionStage<Optional<ResolvedSpec>> newerSpec(
            StateCache stateCache, EventLog events, String host, VmRecord vm) {
        return CompletableFuture.completedStage(stateCache.now())
                .thenCompose(seen -> of(seen, host, vm).isEmpty()
                        ? CompletableFuture.completedStage(seen)
                        : inTime(stateCache.current()))
                .thenCompose(state -> {
                    VmEntry next = of(state, host, vm).orElse(null);
                    if (next == null) {
                        return CompletableFuture.completedStage(Optional.<ResolvedSpec>empty());
                    }
                    events.addForVm(vm.name(), vm.spec().id(), describe(next, vm));
                    // If the write fails, the VM still boots, and shows as out of date until the next deploy.
                    return inTime(stateCache.change("updating VM " + vm.name(), now -> record(now, host, vm, next)))
                            .handle((done, failure) -> Optional.of(next.spec().booting()));
                })
                .exceptionally(failure -> Optional.empty());
    }

    private static String describe(VmEntry next, VmRecord vm) {
        if (gainsReplication(next, vm)) {
            return "booting with replicated disks, so that it can fail over";
        }
        return next.deployment().isEmpty()
                ? "booting with the current secrets"
                : "booting the current revision of deployment " + next.deployment();
    }

    private static boolean gainsReplication(VmEntry entry, VmRecord vm) {
        return DefaultReplication.isAutomatic(entry.spec())
                && !vm.spec().extras().replicatesDisks();
    }

    /** Gives the entry of a VM that is about to boot its {@link DefaultReplication}. Completes once this node sees that. Never fails: the VM then boots without it. */
    static CompletionStage<?> replicateDisks(StateCache stateCache, String host, VmRecord vm) {
        return replicating(stateCache.now(), host, vm).then().isEmpty()
                ? CompletableFuture.completedStage(null)
                : inTime(REPLICATING
                                .run(() -> stateCache.change(
                                        "replicating the disks of VM " + vm.name(), now -> replicating(now, host, vm)))
                                .thenCompose(done -> stateCache.current()))
                        .exceptionally(failure -> null);
    }

    /** The VM then needs a worker of its own, for which its host must have the memory. */
    static Change<Void> replicating(ClusterState state, String host, VmRecord vm) {
        VmEntry entry = state.vms().get(vm.name());
        if (!isSettledBoot(state, host, vm) || entry.awaitsHost() || !DefaultReplication.isDue(state, entry)) {
            return new Change<>(List.of(), List.of(), null);
        }
        VmEntry next = DefaultReplication.atStart(state, entry);
        int moreMib = state.costMib(next, host) - state.costMib(entry, host);
        boolean fits = moreMib <= 0
                || Overcommit.usedMib(state, host) + moreMib
                        <= state.hosts().get(host).memoryMib();
        return new Change<>(
                List.of(state.unchanged(Kind.VMS, vm.name())),
                fits ? List.of(Kind.VMS.put(vm.name(), next)) : List.of(),
                null);
    }

    /** Whether the VM boots, belongs on this host, and is not being resized. */
    private static boolean isSettledBoot(ClusterState state, String host, VmRecord vm) {
        return vm.spec().base() == null
                && state.find(Kind.RESIZES, vm.name()).isEmpty()
                && state.isAt(vm.name(), host, vm.epoch())
                && state.find(Kind.VMS, vm.name())
                        .filter(entry -> entry.spec().isSameVm(vm.spec()))
                        .isPresent();
    }

    private static <T> CompletionStage<T> inTime(CompletionStage<T> request) {
        return request.toCompletableFuture().copy().orTimeout(LEADER_TIMEOUT_S, TimeUnit.SECONDS);
    }

    /** Returns the entry to boot in place of {@code vm}'s own spec; empty if that spec is current or only a deploy may change it. */
    static Optional<VmEntry> of(ClusterState state, String host, VmRecord vm) {
        VmEntry entry = state.vms().get(vm.name());
        if (!isSettledBoot(state, host, vm)
                || (entry.deployment().isEmpty()
                        && !gainsReplication(entry, vm)
                        && SecretReferences.usesOf(entry.spec()).equals(SecretReferences.usesOf(vm.spec())))) {
            return Optional.empty();
        }
        VmEntry next = entry.updated();
        if (SpecChange.isMade(vm.spec(), next.spec())) {
            return Optional.empty();
        }
        // A boot never discards what the VM wrote, and never creates a volume that may be on another host.
        boolean resets = entry.revision() != null && entry.revision().resetsDisks() != null;
        boolean safe = !SpecChange.hasOtherImages(vm.spec(), next.spec())
                && (!resets || SpecChange.isMade(vm.spec(), entry.spec()))
                && next.spec().extras().volumes().stream().allMatch(mount -> state.find(Kind.VOLUMES, mount.name())
                        .filter(volume -> volume.host().equals(host))
                        .filter(volume -> volume.equals(MountableVolumes.usedBy(next.spec(), mount, volume)))
                        .isPresent());
        return safe ? Optional.of(resets ? next : next.confirmed()) : Optional.empty();
    }

    /** Records that the VM boots {@code booted}, unless a deploy has changed its entry again. */
    static Change<Void> record(ClusterState state, String host, VmRecord vm, VmEntry booted) {
        return new Change<>(
                List.of(state.unchanged(Kind.VMS, vm.name())),
                of(state, host, vm)
                        .filter(next -> next.spec().equals(booted.spec()))
                        .map(next -> List.of(Kind.VMS.put(vm.name(), next)))
                        .orElse(List.of()),
                null);
    }
}
