package dev.stardust.scheduler.snapshot;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentSnapshot;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Decides which snapshots may be removed, and builds the transactions that remove and protect them. Has no side
 * effects.
 */
final class SnapshotRetention {
    private SnapshotRetention() {}

    /** When each scheduled snapshot was taken, by VM and snapshot name. Snapshots of earlier VMs are left out. */
    static Map<String, Map<String, Instant>> scheduledByVm(ClusterState state) {
        Map<String, Map<String, Instant>> made = new HashMap<>();
        state.all(Kind.SNAPSHOTS).forEach((name, entry) -> {
            if (entry.scheduled() != null && entry.hasOwner(state)) {
                made.computeIfAbsent(entry.spec().name(), none -> new HashMap<>())
                        .put(name, Instant.parse(entry.made()));
            }
        });
        return made;
    }

    /** Returns the snapshots that a VM's retention policy no longer keeps. */
    static List<String> expired(ClusterState state, String vm, Instant now) {
        return state
                .find(Kind.VMS, vm)
                .map(VmEntry::snapshots)
                .map(policy -> policy.expired(scheduledByVm(state).getOrDefault(vm, Map.of()), now))
                .orElse(List.of())
                .stream()
                .filter(name -> isRemovable(state, name))
                .toList();
    }

    static boolean isRemovable(ClusterState state, String name) {
        return obstacle(state, name, false, false).isEmpty();
    }

    /** Why a snapshot cannot be removed, and what to do about it. */
    private static Optional<String> obstacle(ClusterState state, String name, boolean force, boolean asMember) {
        SnapshotEntry snapshot = SnapshotCoordinator.find(state, name);
        String vm = snapshot.spec().name();
        if (snapshot.has(SnapshotEntry.PROTECTED)) {
            return Optional.of("it is protected. Run 'stardust snapshot unprotect " + name + "' first");
        }
        Optional<String> whole = asMember ? Optional.empty() : DeploymentSnapshot.containing(state, name);
        if (whole.isPresent()) {
            return Optional.of(
                    "it is part of " + whole.get() + ". Run 'stardust deployment rm " + whole.get() + "' instead");
        }
        if (!force && FailoverPlan.snapshotOf(state, vm).equals(Optional.of(name))) {
            return Optional.of("VM " + vm + " restarts from it if its host dies. Run 'stardust snapshot create " + vm
                    + "' first, or add --force");
        }
        return Optional.empty();
    }

    /** Removes a snapshot. Its parent takes its place for its children and for its VM. */
    static Change<String> remove(ClusterState state, String name, boolean force) {
        return remove(state, name, force, false);
    }

    /** Removes the snapshot of a deployment, with those of its VMs. */
    static Change<String> removeWhole(ClusterState state, String name, boolean force) {
        List<Compare> when = new ArrayList<>(List.of(state.unchanged(Kind.DEPLOYMENT_SNAPSHOTS, name)));
        List<Op> then =
                new ArrayList<>(List.of(Kind.DEPLOYMENT_SNAPSHOTS.delete(name), Kind.SNAPSHOT_FILES.delete(name)));
        for (DeploymentSnapshot.Member member :
                DeploymentSnapshot.require(state, name).vms()) {
            if (state.find(Kind.SNAPSHOTS, member.snapshot()).isPresent()) {
                Change<String> one = remove(state, member.snapshot(), force, true);
                when.addAll(one.when());
                then.addAll(one.then());
            }
        }
        return new Change<>(when, then, name);
    }

    private static Change<String> remove(ClusterState state, String name, boolean force, boolean asMember) {
        obstacle(state, name, force, asMember).ifPresent(why -> {
            throw new ClusterException(ErrorCode.CONFLICT, "cannot remove snapshot " + name + ": " + why);
        });
        SnapshotEntry gone = SnapshotCoordinator.find(state, name);
        String vm = gone.spec().name();
        List<Compare> when =
                new ArrayList<>(List.of(state.unchanged(Kind.SNAPSHOTS, name), state.unchanged(Kind.VMS, vm)));
        List<Op> then =
                new ArrayList<>(List.of(Kind.SNAPSHOTS.delete(name), Kind.EXPIRIES.delete(Kind.SNAPSHOTS.key(name))));
        state.all(Kind.SNAPSHOTS).forEach((other, entry) -> {
            if (name.equals(entry.parent())) {
                when.add(state.unchanged(Kind.SNAPSHOTS, other));
                then.add(Kind.SNAPSHOTS.put(other, entry.after(gone.parent())));
            }
        });
        // The name is now free, so the VM must not keep a reference that a later snapshot could match.
        state.find(Kind.VMS, vm)
                .filter(entry -> name.equals(entry.at()))
                .ifPresent(entry -> then.add(Kind.VMS.put(vm, entry.at(gone.parent()))));
        return new Change<>(when, then, name);
    }

    /** Sets or clears the protection of a snapshot. */
    static Change<String> protect(ClusterState state, String name, boolean protect) {
        SnapshotEntry snapshot = SnapshotCoordinator.find(state, name);
        return new Change<>(
                List.of(state.unchanged(Kind.SNAPSHOTS, name)),
                List.of(Kind.SNAPSHOTS.put(name, snapshot.marked(SnapshotEntry.PROTECTED, protect))),
                name);
    }
}
