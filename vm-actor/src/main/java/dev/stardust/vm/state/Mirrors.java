package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.spec.VolumeMount;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Relates mirrors to their volumes, VMs and hosts, and builds their transactions.
 *
 * <p>While a name also has an entry in {@link Kind#REPLICAS}, its mirror has acknowledged no flush, and that replica
 * has the data.
 */
public final class Mirrors {
    /** The setting with the era of {@link MirrorEntry#generation}. */
    public static final String ERA = "mirror-era";

    private static final Instant ERA_EPOCH = Instant.parse("2026-01-01T00:00:00Z");
    private static final Duration ERA_STEP = Duration.ofSeconds(10);

    private Mirrors() {}

    public static long era(ClusterState state) {
        return state.find(Kind.SETTINGS, ERA).map(Long::parseLong).orElse(0L);
    }

    /** Returns the era of a recovered cluster state. The time keeps two restores of one backup apart. */
    public static long nextEra(long rewound, Instant now) {
        return Math.max(rewound + 1, Duration.between(ERA_EPOCH, now).dividedBy(ERA_STEP));
    }

    /** Returns the names that the mirrors of a VM's replicated disks and of its volumes would have. */
    public static List<String> namesOf(ResolvedSpec vm) {
        return Stream.concat(
                        DiskReplicas.disksOf(vm).stream().map(disk -> DiskReplicas.name(vm, disk)),
                        vm.extras().volumes().stream().map(VolumeMount::name))
                .toList();
    }

    /** Returns an entry whose mounts also show the volumes that have got a mirror since the VM attached them. */
    public static VmEntry withMirroredMounts(ClusterState state, VmEntry entry) {
        return withReplicas(entry, state.all(Kind.MIRRORS)::containsKey);
    }

    /** Whether a VM's next worker needs a fence, because the VM can fail over once its volumes have their mirrors. */
    public static boolean needsFence(ClusterState state, VmEntry entry) {
        return withReplicas(
                        entry,
                        volume -> state.all(Kind.MIRRORS).containsKey(volume)
                                || state.find(Kind.VOLUMES, volume)
                                        .map(VolumeEntry::replicated)
                                        .isPresent())
                .failsOver();
    }

    private static VmEntry withReplicas(VmEntry entry, Predicate<String> volumes) {
        List<VolumeMount> mounts = entry.spec().extras().volumes().stream()
                .map(mount -> !mount.readOnly() && volumes.test(mount.name()) ? mount.withReplicas() : mount)
                .toList();
        return mounts.equals(entry.spec().extras().volumes())
                ? entry
                : entry.with(entry.spec().withVolumes(mounts));
    }

    /** Returns the VMs that use a disk or volume. */
    public static List<String> usersOf(ClusterState state, String name) {
        return DiskReplicas.parse(name)
                .map(disk -> Stream.of(disk.vm())
                        .filter(vm -> state.vms().containsKey(vm)
                                && Objects.requireNonNullElse(state.idOf(vm), "")
                                        .equals(disk.vmId()))
                        .toList())
                .orElseGet(() -> state.usersOf(name));
    }

    /** Returns the host on which a disk or volume is wanted; empty if it has been removed. */
    public static Optional<String> owner(ClusterState state, String name) {
        return DiskReplicas.parse(name).isEmpty()
                ? state.find(Kind.VOLUMES, name).map(VolumeEntry::host)
                : usersOf(state, name).stream()
                        .flatMap(vm -> state.find(Kind.PLACEMENTS, vm).stream())
                        .map(Placement::host)
                        .findFirst();
    }

    /** Returns the hosts to which a disk or volume is moving. */
    public static List<String> targets(ClusterState state, String name) {
        return Stream.concat(
                        moveNames(state, name).flatMap(move -> state.goingTo(move).stream()),
                        state.find(Kind.VOLUMES, name).map(VolumeEntry::copyOn).stream())
                .distinct()
                .toList();
    }

    /** Returns the reservations of the moves that take the disk along. */
    public static List<MoveEntry> reservations(ClusterState state, String name) {
        return moveNames(state, name)
                .flatMap(move -> state.find(Kind.BOOKINGS, move).stream())
                .toList();
    }

    private static Stream<String> moveNames(ClusterState state, String name) {
        return Stream.concat(usersOf(state, name).stream(), Stream.of(MoveEntry.nameOfVolume(name)));
    }

    /** Returns the living hosts that have every acknowledged write. */
    public static List<String> survivors(ClusterState state, String name) {
        return state.find(Kind.MIRRORS, name).filter(entry -> entry.isCurrent(era(state))).stream()
                .flatMap(entry -> entry.inSyncHosts().stream())
                .filter(state.living()::contains)
                .toList();
    }

    /** Whether the data is available without a host: from a replica in the chunk store, or from another copy. */
    public static boolean existsWithout(ClusterState state, String name, String host) {
        return state.find(Kind.REPLICAS, name).isPresent()
                || survivors(state, name).stream().anyMatch(other -> !other.equals(host));
    }

    /** Returns the hosts that have all mirrors of these names in sync; empty if none of the names has a mirror. */
    public static Set<String> hostsWithAll(ClusterState state, List<String> names) {
        Set<String> hosts = null;
        for (String name : names) {
            if (state.find(Kind.MIRRORS, name).isPresent()) {
                hosts = hosts == null ? new HashSet<>(state.living()) : hosts;
                hosts.retainAll(survivors(state, name));
            }
        }
        return hosts == null ? Set.of() : hosts;
    }

    /** Returns the mirrors that have a copy on a host, by name. */
    public static List<Map.Entry<String, MirrorEntry>> on(ClusterState state, String host) {
        return state.all(Kind.MIRRORS).entrySet().stream()
                .filter(mirror -> mirror.getValue().copyOn(host).isPresent())
                .toList();
    }

    /** Returns the number of hosts that a flush must reach. */
    public static int minCopies(ClusterState state, String name) {
        List<String> users = usersOf(state, name);
        boolean allowsOne =
                state.find(Kind.VOLUMES, name).map(VolumeEntry::minCopies).equals(Optional.of(1))
                        || (!users.isEmpty()
                                && users.stream()
                                        .allMatch(vm -> Objects.equals(
                                                state.vms().get(vm).ruled().minCopies(), 1)));
        // A replica in the chunk store is given up only for two copies, as long as that is possible.
        boolean converts =
                state.find(Kind.REPLICAS, name).isPresent() && state.living().size() > 1;
        return state.hosts().size() < 2 || (allowsOne && !converts) ? 1 : 2;
    }

    /** Returns the conditions that an entry and the host on which its disk is wanted are unchanged. */
    public static List<Compare> unchanged(ClusterState state, String name) {
        return List.of(
                state.unchanged(Kind.MIRRORS, name),
                state.unchanged(Kind.REPLICAS, name),
                DiskReplicas.parse(name)
                        .map(disk -> state.unchanged(Kind.PLACEMENTS, disk.vm()))
                        .orElseGet(() -> state.unchanged(Kind.VOLUMES, name)));
    }

    /** Returns the operations that store an entry. Once it can acknowledge flushes, a replica would become outdated. */
    public static List<Op> put(ClusterState state, String name, MirrorEntry entry) {
        List<Op> ops = new ArrayList<>(List.of(Kind.MIRRORS.put(name, entry)));
        if ((entry.inSyncHosts().size() >= entry.minCopies() || entry.forkedAt() != 0)
                && state.find(Kind.REPLICAS, name).isPresent()) {
            ops.add(Kind.REPLICAS.delete(name));
        }
        return ops;
    }

    /** Returns the transaction that replaces an entry, unless it has changed. Its result is whether it did. */
    public static Change<Boolean> replace(ClusterState state, String name, MirrorEntry from, MirrorEntry next) {
        return state.find(Kind.MIRRORS, name).equals(Optional.of(from))
                ? new Change<>(unchanged(state, name), put(state, name, next), true)
                : new Change<>(List.of(), List.of(), false);
    }

    /**
     * Returns the transaction with which a standby's host takes an unused volume from a host that is gone. It writes
     * nothing unless {@code host} is the first that can. A node that was merely stopped is expected back.
     */
    public static Change<Boolean> adoptUnused(ClusterState state, String name, String host) {
        VolumeEntry volume = state.volumes().get(name);
        boolean due = volume != null
                && !state.living().contains(volume.host())
                && (state.stateOf(volume.host()) == HostState.DEAD
                        || state.find(Kind.SHUTDOWNS, volume.host()).isPresent())
                && !state.isGathering()
                && state.usersOf(name).isEmpty()
                && targets(state, name).isEmpty()
                && survivors(state, name).indexOf(host) == 0;
        return due
                ? new Change<>(
                        Stream.concat(
                                        unchanged(state, name).stream(),
                                        Stream.of(state.unchanged(Kind.ALIVE, volume.host())))
                                .toList(),
                        List.of(Kind.VOLUMES.put(name, volume.movedTo(host))),
                        true)
                : new Change<>(List.of(), List.of(), false);
    }
}
