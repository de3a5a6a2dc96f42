package dev.stardust.scheduler.placement;

import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.catalog.ArrivalEntry;
import dev.stardust.vm.catalog.DiskReplicas;
import dev.stardust.vm.catalog.GuardEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.LeftBehind;
import dev.stardust.vm.catalog.Mirrors;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.ShutdownEntry;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.SpecChange;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.network.PortForward;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.spec.Rules;
import dev.stardust.vm.spec.VolumeMount;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Decides on which host, and from which data, each failover-enabled VM of a dead host restarts. The plan keeps no state
 * of its own, so a new leader continues an unfinished failover.
 */
public final class FailoverPlan {
    /** The most VMs in one transaction. */
    private static final int AT_ONCE = 12;

    /**
     * The plan for one VM.
     *
     * @param to the id of the host that starts the VM; empty if the VM must wait
     * @param entry the VM's entry on the new host
     * @param words for the user: why the VM moves and which data it loses, or why it waits
     */
    public record Step(String vm, Placement from, String to, VmEntry entry, String words) {}

    private FailoverPlan() {}

    /** Returns a step for each VM that should be running and that fencing has certainly killed on its dead host. */
    public static List<Step> of(Picture picture, Instant now) {
        List<Step> steps = new ArrayList<>();
        Map<String, Step> looking = new HashMap<>();
        List<Demand> demands = new ArrayList<>();
        picture.all(Kind.GUARDS).forEach((vm, guard) -> {
            if (isDown(picture, vm, guard.place()) && !VolumeGroup.staysStopped(picture, vm)) {
                Step step = restartStep(picture, vm, guard.place(), now);
                if (step.entry() == null) {
                    steps.add(step);
                } else {
                    looking.put(vm, step);
                    demands.add(
                            Demand.of(picture, step.entry(), step.entry().spec().needs())
                                    .starting(picture, step.entry().spec())
                                    .liking(portsTaken(picture, step.entry().spec())));
                }
            }
        });
        if (demands.isEmpty()) {
            return steps;
        }
        demands.sort(
                Demand.placementOrder(looking.get(demands.get(0).vm()).from().host()));
        List<HostView> hosts = HostView.of(picture);
        Placer placer = new Placer(hosts);
        Set<String> grouped = new HashSet<>();
        for (Demand demand : demands) {
            List<String> group = MovePlan.sharingVolumes(picture, demand.vm());
            if (group.size() > 1) {
                if (grouped.addAll(group)) {
                    steps.addAll(VolumeGroup.placed(picture, group, looking, hosts, placer));
                }
                continue;
            }
            Step step = looking.get(demand.vm());
            Decision decision = placer.place(demand);
            steps.add(
                    decision instanceof Decision.Placed placed
                            ? new Step(step.vm(), step.from(), placed.hostId(), step.entry(), step.words())
                            : waits(step.vm(), step.from(), ((Decision.Refused) decision).message()));
        }
        return steps;
    }

    /** A host that is shut down returns with its disks, so only the VMs that lose nothing leave it. */
    private static boolean isDown(Picture picture, String vm, Placement place) {
        ShutdownEntry shutdown = picture.find(Kind.SHUTDOWNS, place.host()).orElse(null);
        boolean stopped = (shutdown != null && shutdown.stopped())
                ? !picture.living().contains(place.host())
                : picture.hasKilled(place.host(), vm);
        return stopped
                && picture.isAt(vm, place.host(), place.epoch())
                && (shutdown == null
                        || (!shutdown.sleeping().contains(vm)
                                && picture.find(Kind.VMS, vm)
                                        .map(entry -> Mirrors.withMirroredMounts(picture, entry))
                                        .filter(FailoverPlan::losesNothing)
                                        .isPresent()));
    }

    /** Whether a VM fails over with all the data that it has flushed. */
    public static boolean losesNothing(VmEntry vm) {
        Extras extras = vm.spec().extras();
        return vm.failsOver()
                && vm.ruled().from() != Rules.Origin.SNAPSHOT
                && (extras.replicatesDisks() || !vm.spec().hasWritableDisk())
                && (extras.persistentMemory() == null || hasReplicatedMemory(vm));
    }

    /** Returns a penalty for each host on which another VM publishes one of this VM's ports. */
    static Map<String, Double> portsTaken(Picture picture, ResolvedSpec vm) {
        List<PortForward> ports = vm.hostPorts();
        Map<String, Double> taken = new HashMap<>();
        if (!ports.isEmpty()) {
            picture.placements().forEach((name, place) -> picture.find(Kind.VMS, name)
                    .filter(other -> other.spec().hostPorts().stream()
                            .anyMatch(port -> ports.stream().anyMatch(port::collides)))
                    .ifPresent(other -> taken.put(place.host(), -Demand.BESIDE)));
        }
        return taken;
    }

    /** Returns why the VM could not fail over if its host died now. */
    public static Optional<String> obstacle(Picture picture, String vm, Instant now) {
        return Optional.of(restartStep(picture, vm, picture.placed(vm), now))
                .filter(step -> step.entry() == null)
                .map(Step::words);
    }

    private static Step waits(String vm, Placement from, String why) {
        return new Step(vm, from, "", null, why);
    }

    /** Returns a step with the entry to start on another host. The entry is null if the VM cannot fail over. */
    private static Step restartStep(Picture picture, String vm, Placement from, Instant now) {
        VmEntry entry = Mirrors.withMirroredMounts(picture, picture.vms().get(vm));
        // The handover cancels the move of a stopped VM.
        boolean migrates = !picture.isRelocating(vm)
                && picture.goingTo(vm).filter(picture.living()::contains).isPresent();
        if (migrates || picture.mayRunAhead(vm)) {
            return waits(vm, from, "its migration must be cancelled first");
        }
        boolean shutDown = picture.find(Kind.SHUTDOWNS, from.host()).isPresent();
        Optional<String> bound = DataCopies.missing(picture, entry, from.host(), shutDown)
                .or(() -> volumeObstacle(picture, entry))
                .or(() -> VolumeGroup.obstacle(picture, entry));
        if (bound.isPresent()) {
            return waits(vm, from, bound.get());
        }
        String died = "its host " + picture.hostName(from.host())
                + (shutDown ? " was shut down" : " died")
                + "; it was restarted from ";
        if (entry.ruled().from() != Rules.Origin.SNAPSHOT) {
            VmEntry next = restarted(entry);
            return new Step(vm, from, "", next, died + FailoverSource.of(picture, next));
        }
        String latest = snapshotOf(picture, vm).orElse(null);
        if (latest == null) {
            return waits(vm, from, "it has no snapshot taken since it was created or last changed");
        }
        SnapshotEntry kept = picture.all(Kind.SNAPSHOTS).get(latest);
        long lostMin =
                Math.max(0, Duration.between(Instant.parse(kept.made()), now).toMinutes()) + 1;
        return new Step(
                vm,
                from,
                "",
                entry.back(onReplicas(resizedLike(kept.back(latest), entry.spec()), entry), latest),
                died + "snapshot " + latest + ", which loses up to " + lostMin + " min of writes");
    }

    /** A VM whose size or devices have changed since its snapshot keeps them, and boots from the snapshot's disks. */
    private static ResolvedSpec resizedLike(ResolvedSpec saved, ResolvedSpec now) {
        ResolvedSpec resized = SpecChange.keepingAddresses(saved, SpecChange.withResourcesOf(saved, now));
        return SpecChange.resourceDifferences(saved, resized).isEmpty() ? saved : resized;
    }

    /** Returns the entry that another host starts if the VM does not restart from its latest snapshot. */
    static VmEntry restarted(VmEntry entry) {
        // A restored VM would otherwise resume the memory of an older revision.
        VmEntry next = names(entry.spec()).containsAll(names(entry.updated().spec())) ? entry.updated() : entry;
        return next.spec().extras().volumes().isEmpty() && !hasReplicatedMemory(next)
                ? next
                : next.with(onReplicas(next.spec().booting(), next));
    }

    /** Names the data that a VM starts from if its host dies. */
    public static String source(Picture picture, VmEntry entry) {
        return entry.ruled().from() == Rules.Origin.SNAPSHOT
                ? "its latest snapshot"
                : FailoverSource.of(picture, restarted(entry));
    }

    private static Optional<String> volumeObstacle(Picture picture, VmEntry entry) {
        for (VolumeMount volume : entry.spec().extras().volumes()) {
            String host = Mirrors.owner(picture, volume.name()).orElse("");
            if (volume.replicated() != null && !Mirrors.existsWithout(picture, volume.name(), host)) {
                return Optional.of(
                        "its volume " + volume.name() + " has" + DataCopies.describeMissing(picture, volume.name()));
            }
        }
        return Optional.empty();
    }

    /** Returns the entry with which another host boots a VM from the disks that were {@code saved} while it was stopped. */
    public static VmEntry onSavedDisks(VmEntry entry, ResolvedSpec saved) {
        // The saved spec names the hypervisor that the source chose, which the target may lack.
        ResolvedSpec disks = saved.booting().on(entry.spec().hypervisor());
        return entry.back(onReplicas(disks, entry), "").at(entry.at());
    }

    /** Returns the snapshot that a VM restarts from if its host dies; empty if it has none or does not restart from one. */
    public static Optional<String> snapshotOf(Picture picture, String vm) {
        VmEntry entry = picture.vms().get(vm);
        if (entry == null || !picture.failsOver(entry) || entry.ruled().from() != Rules.Origin.SNAPSHOT) {
            return Optional.empty();
        }
        // Only the VM's own ancestry counts: a snapshot from before its file changed would undo that change.
        String latest = entry.at();
        Map<String, SnapshotEntry> all = picture.all(Kind.SNAPSHOTS);
        while (latest != null && all.containsKey(latest) && all.get(latest).part() != null) {
            latest = all.get(latest).parent();
        }
        SnapshotEntry kept = latest == null ? null : all.get(latest);
        boolean fits = kept != null
                && kept.spec().name().equals(vm)
                && entry.spec().extras().volumes().stream()
                        .allMatch(volume -> volume.replicated() != null
                                || names(kept.spec()).contains(volume.name()));
        return fits ? Optional.of(latest) : Optional.empty();
    }

    private static boolean hasReplicatedMemory(VmEntry vm) {
        PersistentMemory memory = vm.spec().extras().persistentMemory();
        return memory != null && memory.replicated();
    }

    private static List<String> names(ResolvedSpec vm) {
        return vm.extras().volumes().stream().map(VolumeMount::name).toList();
    }

    /**
     * Uses the replicas of volumes and persistent memory. They are newer than any saved memory, so the VM then boots instead of
     * resuming.
     */
    private static ResolvedSpec onReplicas(ResolvedSpec spec, VmEntry wanted) {
        List<VolumeMount> volumes = new ArrayList<>(spec.extras().volumes());
        for (int i = 0; i < volumes.size(); i++) {
            VolumeMount now = wanted.spec().extras().volumes().get(i);
            if (now.replicated() != null) {
                volumes.set(i, now.now(null));
            }
        }
        boolean any = hasReplicatedMemory(wanted) || volumes.stream().anyMatch(volume -> volume.replicated() != null);
        return any ? spec.booting().withVolumes(volumes) : spec;
    }

    /**
     * Returns the transaction that reassigns the first batch of VMs, provided that their hosts are still dead. Its
     * result lists those steps.
     */
    public static Change<List<Step>> change(Picture picture, List<Step> steps, long term) {
        Set<String> batch = steps.stream()
                .filter(step -> !step.to().isEmpty())
                .limit(AT_ONCE)
                .flatMap(step -> MovePlan.sharingVolumes(picture, step.vm()).stream())
                .collect(Collectors.toSet());
        List<Step> going =
                steps.stream().filter(step -> batch.contains(step.vm())).toList();
        List<Compare> when = new ArrayList<>(List.of(new Compare.InTerm(term)));
        List<Op> then = new ArrayList<>();
        for (Step step : going) {
            when.add(picture.unchanged(Kind.ALIVE, step.from().host()));
            when.add(picture.unchanged(Kind.FENCED, step.from().host()));
            when.add(picture.unchanged(Kind.SHUTDOWNS, step.from().host()));
            Stream.of(Kind.VMS, Kind.PLACEMENTS, Kind.GUARDS)
                    .forEach(kind -> when.add(picture.unchanged(kind, step.vm())));
            then.addAll(handOver(picture, step));
            VmEntry before = picture.vms().get(step.vm());
            if (before.awaitsDiskReset()) {
                then.addAll(DiskReplicas.deleteAll(picture, step.vm()));
            }
        }
        return new Change<>(when, then, going);
    }

    /** Returns the operations that assign a VM to its new host, which starts the VM when it sees them. */
    public static List<Op> handOver(Picture picture, Step step) {
        String vm = step.vm();
        String source = step.from().host();
        Placement next = new Placement(step.to(), step.from().epoch() + 1);
        List<Op> ops = new ArrayList<>(List.of(
                Kind.VMS.put(vm, step.entry().confirmed()),
                Kind.PLACEMENTS.put(vm, next),
                Kind.GUARDS.put(vm, new GuardEntry(next, true)),
                Kind.ARRIVALS.put(vm, new ArrivalEntry(next.epoch(), step.words())),
                Kind.SERVING.delete(vm),
                Kind.MIGRATIONS.delete(vm),
                Kind.BOOKINGS.delete(vm),
                Kind.RESIZES.delete(vm),
                Kind.LEFT_BEHIND.put(
                        LeftBehind.name(source, vm), Long.toString(step.from().epoch()))));
        for (VolumeMount volume : step.entry().spec().extras().volumes()) {
            VolumeEntry known = picture.find(Kind.VOLUMES, volume.name()).orElse(new VolumeEntry(source, 0));
            // Other volumes are created again from the VM's spec, which does not know of a later resize.
            boolean keepsData = volume.readOnly() || volume.replicated() != null;
            int sizeMib = keepsData ? Math.max(known.sizeMib(), volume.sizeMib()) : volume.sizeMib();
            ops.add(Kind.VOLUMES.put(volume.name(), known.movedTo(step.to()).sized(sizeMib)));
        }
        return ops;
    }
}
