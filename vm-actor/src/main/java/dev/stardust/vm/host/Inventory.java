package dev.stardust.vm.host;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MountableVolumes;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StaleDisks;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.worker.protocol.MachineInfo;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Startup reconciliation: compares the VMs that a starting node finds on its host with the cluster state, and decides
 * which to adopt and which to discard. It has no side effects.
 */
public final class Inventory {
    static final String DIED = "its worker process exited while the node was down";

    /**
     * Marks the reclaim of a host that was absent when the cluster state was recovered. The other hosts have continued
     * without it.
     */
    public static final String LATE = "late";

    private Inventory() {}

    /** The decision for one VM. */
    public sealed interface Step {
        /** Adopt the VM in this state. {@code machine} is true if a worker holds its machine. */
        record Adopt(VmRecord record, VmState state, boolean machine) implements Step {}

        /** The VM is not assigned to this host: destroy its machine, if any, and delete its files. */
        record Discard(String vm) implements Step {}
    }

    /**
     * Decides what to do with each VM.
     *
     * @param self this host's id
     * @param records the contents of {@code records/NAME/vm.json}
     * @param machines the machines that the workers hold
     * @param placements the placements from a linearizable read, because no VM may be discarded on stale data
     * @param specs the specs of the VMs that are placed on this host
     */
    public static List<Step> plan(
            String self,
            Map<String, VmRecord> records,
            Map<String, MachineInfo> machines,
            Map<String, Placement> placements,
            Map<String, ResolvedSpec> specs) {
        return plan(self, records, machines, placements, specs, vm -> false);
    }

    /**
     * Decides what to do with each VM. VMs that match {@code leftBehind} keep their disks until these are saved as
     * snapshots.
     */
    public static List<Step> plan(
            String self,
            Map<String, VmRecord> records,
            Map<String, MachineInfo> machines,
            Map<String, Placement> placements,
            Map<String, ResolvedSpec> specs,
            Predicate<String> leftBehind) {
        TreeSet<String> names = new TreeSet<>(records.keySet());
        names.addAll(machines.keySet());
        placements.forEach((vm, placement) -> {
            if (placement.host().equals(self)) {
                names.add(vm);
            }
        });
        List<Step> steps = new ArrayList<>();
        for (String vm : names) {
            Placement placement = placements.get(vm);
            boolean here = placement != null && placement.host().equals(self);
            VmRecord record = records.get(vm);
            MachineInfo machine = machines.get(vm);
            if (record != null && !here && leftBehind.test(vm)) {
                VmState state = machine == null ? VmState.STOPPED : VmState.RUNNING;
                steps.add(new Step.Adopt(
                        record.in(state, "it is no longer assigned to this host"), state, machine != null));
            } else if (machine != null) {
                steps.add(withMachine(vm, record, machine, here ? placement : null));
            } else if (record != null) {
                steps.add(withoutMachine(record, here ? placement : null));
            } else {
                steps.add(new Step.Adopt(
                        VmRecord.of(
                                vm,
                                specs.get(vm),
                                placement.epoch(),
                                VmState.FAILED,
                                "it was never started on this host"),
                        VmState.FAILED,
                        false));
            }
        }
        return steps;
    }

    /**
     * Returns the change that adds this host's newer VMs to a cluster state that was recovered from a backup. A VM that
     * belongs to another host is marked as left behind, so that its disks are preserved.
     */
    public static Change<Void> reclaim(String self, Map<String, VmRecord> records, ClusterState clusterState) {
        Map<String, String> mounted = new HashMap<>();
        records.values().forEach(vm -> vm.spec().extras().volumes().forEach(mount -> mounted.put(mount.name(), "")));
        return reclaim(self, records, mounted, clusterState);
    }

    /**
     * Also reclaims the volumes that have moved here since the backup.
     *
     * @param volumeIds the id of each volume that this host stores, by name; empty for a volume without an id
     */
    public static Change<Void> reclaim(
            String self, Map<String, VmRecord> records, Map<String, String> volumeIds, ClusterState clusterState) {
        List<Compare> when = new ArrayList<>();
        List<Op> then = new ArrayList<>();
        if (clusterState.find(Kind.RECLAIMS, self).isEmpty()) {
            return new Change<>(when, then, null);
        }
        then.add(Kind.RECLAIMS.delete(self));
        // Since the backup a VM may have written to any volume that no container holds.
        Set<String> held = MountableVolumes.heldVolumes(
                records.values().stream().map(VmRecord::spec).toList());
        Map<String, VolumeEntry> volumes = new TreeMap<>();
        Set<String> attached = records.values().stream()
                .flatMap(vm -> vm.spec().extras().volumes().stream())
                .map(VolumeMount::name)
                .collect(Collectors.toSet());
        // The cluster has continued without a late host, and may have filled its volumes again.
        boolean late = clusterState.find(Kind.RECLAIMS, self).equals(Optional.of(LATE));
        clusterState.volumes().forEach((name, volume) -> {
            boolean movedHere = !volume.host().equals(self)
                    && volume.id() != null
                    && volume.id().equals(volumeIds.get(name));
            if (movedHere && !late && !attached.contains(name)) {
                when.add(clusterState.unchanged(Kind.VOLUMES, name));
                volumes.put(name, volume.movedTo(self).withMountable(false));
            } else if (volume.copyOn() != null && volume.isOn(self) && !volumeIds.containsKey(name)) {
                // This host has released its copy since the backup, so the other host must never release its own.
                when.add(clusterState.unchanged(Kind.VOLUMES, name));
                String other = volume.host().equals(self) ? volume.copyOn() : volume.host();
                volumes.put(name, volume.movedTo(other).withMountable(false));
            } else if (volume.host().equals(self)
                    && volume.mountable() != null
                    && !held.contains(name)
                    && !isFailingOver(clusterState, name)) {
                when.add(clusterState.unchanged(Kind.VOLUMES, name));
                volumes.put(name, volume.withMountable(false));
            }
        });
        records.forEach((vm, record) -> {
            Placement known = clusterState.placements().get(vm);
            when.add(clusterState.unchanged(Kind.PLACEMENTS, vm));
            // The VM was removed and created again after the backup was taken.
            boolean namesake = record.spec().id() != null
                    && clusterState
                            .find(Kind.VMS, vm)
                            .filter(entry -> !entry.spec().isSameVm(record.spec()))
                            .isPresent();
            if (record.state() == VmState.INCOMING) {
                return;
            }
            if (!namesake && new Placement(self, record.epoch()).equals(known)) {
                adoptDisks(record, clusterState, when, then);
                return;
            }
            if (isOwn(self, record, clusterState)) {
                then.add(Kind.PLACEMENTS.put(vm, new Placement(self, record.epoch())));
                if (known == null || namesake || known.epoch() > record.epoch()) {
                    then.add(Kind.VMS.put(
                            vm, VmEntry.builder().spec(record.spec()).build()));
                } else {
                    adoptDisks(record, clusterState, when, then);
                }
                for (VolumeMount mount : record.spec().extras().volumes()) {
                    VolumeEntry entry = clusterState.volumes().get(mount.name());
                    when.add(clusterState.unchanged(Kind.VOLUMES, mount.name()));
                    // The volume may have left with another VM. This host would create an empty one in its place.
                    if (volumeIds.containsKey(mount.name())
                            || entry == null
                            || (entry.host().equals(self) && entry.copyOn() == null)) {
                        volumes.put(mount.name(), reclaimed(self, mount, clusterState, held));
                    }
                }
            } else {
                then.add(Kind.STALE_DISKS.put(StaleDisks.name(self, vm), Long.toString(record.epoch())));
            }
        });
        volumes.forEach((name, volume) -> then.add(Kind.VOLUMES.put(name, volume)));
        return new Change<>(when, then, null);
    }

    /** A container may fail over to a host before that host has reclaimed, and has no record there yet. */
    private static boolean isFailingOver(ClusterState clusterState, String volume) {
        return clusterState.usersOf(volume).stream().anyMatch(vm -> clusterState
                .find(Kind.GUARDS, vm)
                .filter(GuardEntry::due)
                .isPresent());
    }

    private static VolumeEntry reclaimed(
            String self, VolumeMount mount, ClusterState clusterState, Set<String> heldByContainers) {
        VolumeEntry known = clusterState.volumes().get(mount.name());
        return new VolumeEntry(self, mount.sizeMib(), mount.content())
                .withDurability(known != null && known.replicated() != null, known == null ? null : known.minCopies())
                .withOwner(known == null ? null : known.owner())
                .withMountable(heldByContainers.contains(mount.name()) && (known == null || known.mountable() != null));
    }

    /**
     * With the disks of an old entry, the next boot would try to shrink a disk, and the next deploy could discard one.
     */
    private static void adoptDisks(VmRecord record, ClusterState clusterState, List<Compare> when, List<Op> then) {
        clusterState.find(Kind.VMS, record.name()).ifPresent(entry -> {
            VmEntry adopted = entry.adoptingDisksOf(record.spec());
            if (!adopted.spec().equals(entry.spec())) {
                when.add(clusterState.unchanged(Kind.VMS, record.name()));
                then.add(Kind.VMS.put(record.name(), adopted));
            }
        });
    }

    private static boolean isOwn(String self, VmRecord record, ClusterState clusterState) {
        Placement known = clusterState.placements().get(record.name());
        if (known != null && known.host().equals(self)) {
            return true;
        }
        if (!clusterState.find(Kind.RECLAIMS, self).equals(Optional.of(LATE))) {
            return known == null || known.epoch() < record.epoch();
        }
        return known == null
                && record.spec().extras().volumes().stream()
                        .flatMap(volume -> clusterState.find(Kind.VOLUMES, volume.name()).stream())
                        .allMatch(entry -> entry.host().equals(self));
    }

    private static Step withMachine(String vm, VmRecord record, MachineInfo machine, Placement here) {
        if (record == null) {
            return new Step.Discard(vm);
        }
        // A migration was in progress. Migration recovery decides from the outcome of the attempt.
        if (MigrationTag.isOutgoing(machine.tag())) {
            return new Step.Adopt(record, VmState.OUTGOING, true);
        }
        if (MigrationTag.isIncoming(machine.tag())) {
            return new Step.Adopt(record, VmState.INCOMING, true);
        }
        if (here == null || here.epoch() != machine.epoch()) {
            return new Step.Discard(vm);
        }
        VmRecord now = record.at(here.epoch());
        if (machine.phase() == Phase.ENDED) {
            return new Step.Adopt(
                    now.in(VmState.ENDED, machine.reason(), ReasonCode.of(machine.cause())), VmState.ENDED, true);
        }
        if (machine.phase() == Phase.FAILED) {
            return new Step.Adopt(now.in(VmState.FAILED, machine.reason()), VmState.FAILED, true);
        }
        if (record.state() == VmState.STARTING && record.stoppedIn() != null) {
            return new Step.Adopt(now.in(VmState.STOPPING, ""), VmState.STOPPING, true);
        }
        if (record.state() == VmState.PAUSED && machine.phase() == Phase.PAUSED) {
            return new Step.Adopt(now, VmState.PAUSED, true);
        }
        return new Step.Adopt(now.in(VmState.RUNNING, machine.reason()), VmState.RUNNING, true);
    }

    private static Step withoutMachine(VmRecord record, Placement here) {
        if (here == null) {
            return new Step.Discard(record.name());
        }
        VmRecord now = record.at(here.epoch());
        return switch (record.state()) {
            case STOPPED, ENDED, FAILED, SLEEPING -> new Step.Adopt(now, record.state(), false);
            case STOPPING -> new Step.Adopt(now.in(VmState.STOPPED), VmState.STOPPED, false);
            // The migration was committed, but the guest never ran here. Migration recovery reports the loss to the
            // source.
            case INCOMING -> new Step.Adopt(record, VmState.INCOMING, false);
            case STARTING, RUNNING, PAUSED, OUTGOING, GONE ->
                new Step.Adopt(now.in(VmState.FAILED, DIED), VmState.FAILED, false);
        };
    }
}
