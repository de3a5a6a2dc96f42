package dev.stardust.scheduler.snapshot;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.vm.catalog.DeploymentSnapshot;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.VmEntry;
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
    static Map<String, Map<String, Instant>> scheduledByVm(Picture picture) {
        Map<String, Map<String, Instant>> made = new HashMap<>();
        picture.all(Kind.SNAPSHOTS).forEach((name, entry) -> {
            if (entry.scheduled() != null && entry.hasOwner(picture)) {
                made.computeIfAbsent(entry.spec().name(), none -> new HashMap<>())
                        .put(name, Instant.parse(entry.made()));
            }
        });
        return made;
    }

    /** Returns the snapshots that a VM's retention policy no longer keeps. */
    static List<String> expired(Picture picture, String vm, Instant now) {
        return picture
                .find(Kind.VMS, vm)
                .map(VmEntry::snapshots)
                .map(policy -> policy.expired(scheduledByVm(picture).getOrDefault(vm, Map.of()), now))
                .orElse(List.of())
                .stream()
                .filter(name -> obstacle(picture, name, false, false).isEmpty())
                .toList();
    }

    /** Why a snapshot cannot be removed, and what to do about it. */
    private static Optional<String> obstacle(Picture picture, String name, boolean force, boolean asMember) {
        SnapshotEntry snapshot = SnapshotDesk.find(picture, name);
        String vm = snapshot.spec().name();
        if (snapshot.has(SnapshotEntry.PROTECTED)) {
            return Optional.of("it is protected. Run 'stardust snapshot unprotect " + name + "' first");
        }
        Optional<String> whole = asMember ? Optional.empty() : DeploymentSnapshot.containing(picture, name);
        if (whole.isPresent()) {
            return Optional.of(
                    "it is part of " + whole.get() + ". Run 'stardust deployment rm " + whole.get() + "' instead");
        }
        if (!force && FailoverPlan.snapshotOf(picture, vm).equals(Optional.of(name))) {
            return Optional.of("VM " + vm + " restarts from it if its host dies. Run 'stardust snapshot create " + vm
                    + "' first, or add --force");
        }
        return Optional.empty();
    }

    /** Removes a snapshot. Its parent takes its place for its children and for its VM. */
    static Change<String> remove(Picture picture, String name, boolean force) {
        return remove(picture, name, force, false);
    }

    /** Removes the snapshot of a deployment, with those of its VMs. */
    static Change<String> removeWhole(Picture picture, String name, boolean force) {
        List<Compare> when = new ArrayList<>(List.of(picture.unchanged(Kind.DEPLOYMENT_SNAPSHOTS, name)));
        List<Op> then =
                new ArrayList<>(List.of(Kind.DEPLOYMENT_SNAPSHOTS.delete(name), Kind.SNAPSHOT_FILES.delete(name)));
        for (DeploymentSnapshot.Member member :
                DeploymentSnapshot.require(picture, name).vms()) {
            if (picture.find(Kind.SNAPSHOTS, member.snapshot()).isPresent()) {
                Change<String> one = remove(picture, member.snapshot(), force, true);
                when.addAll(one.when());
                then.addAll(one.then());
            }
        }
        return new Change<>(when, then, name);
    }

    private static Change<String> remove(Picture picture, String name, boolean force, boolean asMember) {
        obstacle(picture, name, force, asMember).ifPresent(why -> {
            throw new ClusterException(ErrorCode.CONFLICT, "cannot remove snapshot " + name + ": " + why);
        });
        SnapshotEntry gone = SnapshotDesk.find(picture, name);
        String vm = gone.spec().name();
        List<Compare> when =
                new ArrayList<>(List.of(picture.unchanged(Kind.SNAPSHOTS, name), picture.unchanged(Kind.VMS, vm)));
        List<Op> then = new ArrayList<>(List.of(Kind.SNAPSHOTS.delete(name)));
        picture.all(Kind.SNAPSHOTS).forEach((other, entry) -> {
            if (name.equals(entry.parent())) {
                when.add(picture.unchanged(Kind.SNAPSHOTS, other));
                then.add(Kind.SNAPSHOTS.put(other, entry.after(gone.parent())));
            }
        });
        // The name is now free, so the VM must not keep a reference that a later snapshot could match.
        picture.find(Kind.VMS, vm)
                .filter(entry -> name.equals(entry.at()))
                .ifPresent(entry -> then.add(Kind.VMS.put(vm, entry.at(gone.parent()))));
        return new Change<>(when, then, name);
    }

    /** Sets or clears the protection of a snapshot. */
    static Change<String> protect(Picture picture, String name, boolean protect) {
        SnapshotEntry snapshot = SnapshotDesk.find(picture, name);
        return new Change<>(
                List.of(picture.unchanged(Kind.SNAPSHOTS, name)),
                List.of(Kind.SNAPSHOTS.put(name, snapshot.marked(SnapshotEntry.PROTECTED, protect))),
                name);
    }
}
