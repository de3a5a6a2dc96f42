package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.VolumeMount;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The rules for a volume that two hosts have while its readers migrate one by one. Nothing may change the volume during
 * that time, so its readers can run on either host, and a move can stop after any VM. The first host that is left
 * without a VM of the volume gives up its copy.
 */
public final class ReadOnlyCopy {
    private ReadOnlyCopy() {}

    /** Fails with CONFLICT if two hosts have the volume, because a change would reach only one of them. */
    public static void requireNone(ClusterState state, String volume) {
        VolumeEntry entry = state.volumes().get(volume);
        if (entry == null || entry.copyOn() == null) {
            return;
        }
        throw new ClusterException(
                ErrorCode.CONFLICT,
                "cannot write to volume " + volume + " or attach it: it is moving from "
                        + state.hostName(entry.host()) + " to " + state.hostName(entry.copyOn()) + ". "
                        + remedy(state, volume, entry));
    }

    private static String remedy(ClusterState state, String volume, VolumeEntry entry) {
        if (!state.living().contains(entry.host())) {
            String source = state.hostName(entry.host());
            return "The move cannot finish while " + source + " is down. Start that host, or remove it with"
                    + " 'stardust node rm " + source + "'";
        }
        List<String> waiting = usersOn(state, volume, entry.host());
        return "Wait for the move to finish"
                + (waiting.isEmpty()
                        ? ""
                        : ", or complete an interrupted move with 'stardust migrate " + waiting.get(0) + "'");
    }

    /** Fails with CONFLICT unless a VM on this host can mount its volumes. */
    public static void requireMountable(ClusterState state, ResolvedSpec vm, String host) {
        for (VolumeMount mount : vm.extras().volumes()) {
            requirePresent(state, vm.name(), mount, host);
            if (!mount.readOnly()) {
                requireNone(state, mount.name());
            }
        }
    }

    /** Fails with CONFLICT if a volume has moved with another VM, and this VM has not followed it yet. */
    public static void requirePresent(ClusterState state, String vm, VolumeMount mount, String host) {
        VolumeEntry entry = state.volumes().get(mount.name());
        if (entry != null && !entry.isOn(host)) {
            String owner = state.hostName(entry.host());
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + vm + " cannot use its volume " + mount.name() + ": the volume has moved to " + owner
                            + ". Run 'stardust migrate " + vm + " --to " + owner + "'");
        }
    }

    /** Returns the VMs of a host that mount a volume. */
    public static List<String> usersOn(ClusterState state, String volume, String host) {
        return state.usersOf(volume).stream().filter(vm -> state.isOn(vm, host)).toList();
    }

    /** Returns the host that no longer needs its copy of a volume, if two hosts have it. */
    public static Optional<String> surplusHost(ClusterState state, String volume) {
        VolumeEntry entry = state.volumes().get(volume);
        if (entry == null || entry.copyOn() == null) {
            return Optional.empty();
        }
        List<String> users = state.usersOf(volume);
        if (users.stream().anyMatch(vm -> state.goingTo(vm).isPresent())) {
            return Optional.empty();
        }
        if (!usersOn(state, volume, entry.copyOn()).isEmpty()) {
            return Optional.of(entry.host())
                    .filter(owner -> usersOn(state, volume, owner).isEmpty());
        }
        // A new copy has a reservation until the migration of its first reader starts.
        boolean isNew = state.goingTo(MoveEntry.nameOfVolume(volume)).isPresent();
        return isNew ? Optional.empty() : Optional.of(entry.copyOn());
    }

    /** Returns the transaction with which a host gives up its copy. It writes nothing while the copy is needed. */
    public static Change<Void> release(ClusterState state, String volume, String host) {
        if (!surplusHost(state, volume).equals(Optional.of(host))) {
            return new Change<>(List.of(), List.of(), null);
        }
        List<Compare> when = new ArrayList<>();
        Stream.of(Kind.VOLUMES, Kind.REPLICAS).forEach(kind -> when.add(state.unchanged(kind, volume)));
        for (String vm : state.usersOf(volume)) {
            Stream.of(Kind.PLACEMENTS, Kind.BOOKINGS, Kind.MIGRATIONS)
                    .forEach(kind -> when.add(state.unchanged(kind, vm)));
        }
        return new Change<>(when, without(state, volume, host), null);
    }

    /** Returns the operations that leave a volume to the other one of its two hosts. */
    public static List<Op> without(ClusterState state, String volume, String host) {
        VolumeEntry entry = state.volumes().get(volume);
        String other = host.equals(entry.host()) ? entry.copyOn() : entry.host();
        List<Op> ops = new ArrayList<>(List.of(
                Kind.VOLUMES.put(volume, entry.movedTo(other)), Kind.BOOKINGS.delete(MoveEntry.nameOfVolume(volume))));
        state.find(Kind.REPLICAS, volume)
                .filter(replica -> replica.holder().equals(host))
                .ifPresent(replica -> ops.add(Kind.REPLICAS.put(volume, replica.heldBy(other))));
        return ops;
    }
}
