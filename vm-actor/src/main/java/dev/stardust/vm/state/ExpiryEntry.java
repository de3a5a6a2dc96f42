package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Objects;
import java.util.Optional;

/**
 * The time to live of a VM or a snapshot, under the cluster state key {@code expiries/vms/NAME} or
 * {@code expiries/snapshots/NAME}. The entry is separate from its owner's, so that no copy or restore of the owner
 * carries it, and a renewal conflicts with no other change.
 *
 * @param owner distinguishes the VM or snapshot from others of its name
 * @param expires when the owner is removed, ISO 8601
 * @param removing true once the leader has started to remove the VM, which no renewal can prevent; else null
 */
public record ExpiryEntry(String owner, String expires, int ttlS, Boolean removing) {
    /** Returns an entry whose time to live starts now. */
    public static ExpiryEntry starting(String owner, int ttlS) {
        Instant end = Instant.now().plusSeconds(ttlS).truncatedTo(ChronoUnit.MILLIS);
        return new ExpiryEntry(owner, end.toString(), ttlS, null);
    }

    /** Returns the operation that starts the time to live of a new VM. */
    public static Op put(VmEntry vm, int ttlS) {
        return Kind.EXPIRIES.put(Kind.VMS.key(vm.spec().name()), starting(identity(vm), ttlS));
    }

    /** Returns the operation that starts the time to live of a new snapshot. */
    public static Op put(String name, SnapshotEntry snapshot, int ttlS) {
        return Kind.EXPIRIES.put(Kind.SNAPSHOTS.key(name), starting(identity(snapshot), ttlS));
    }

    /** Returns the {@link #owner} that stands for a VM. */
    public static String identity(VmEntry vm) {
        return Objects.requireNonNullElse(vm.spec().id(), "");
    }

    /** Returns the {@link #owner} that stands for a snapshot. */
    public static String identity(SnapshotEntry snapshot) {
        return Objects.requireNonNullElse(snapshot.spec().id(), "") + "@" + snapshot.made();
    }

    /** Returns the expiry of the VM that has this name now. */
    public static Optional<ExpiryEntry> ofVm(ClusterState state, String vm) {
        return state.find(Kind.EXPIRIES, Kind.VMS.key(vm)).filter(expiry -> state.find(Kind.VMS, vm)
                .filter(entry -> identity(entry).equals(expiry.owner))
                .isPresent());
    }

    /** Returns the expiry of the snapshot that has this name now. */
    public static Optional<ExpiryEntry> ofSnapshot(ClusterState state, String name) {
        return state.find(Kind.EXPIRIES, Kind.SNAPSHOTS.key(name)).filter(expiry -> state.find(Kind.SNAPSHOTS, name)
                .filter(entry -> identity(entry).equals(expiry.owner))
                .isPresent());
    }

    /** Fails unless a new VM or snapshot can get this time to live. Null stands for none. */
    public static void requireValid(ClusterState state, Integer ttlS) {
        if (ttlS == null) {
            return;
        }
        if (ttlS < 1) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the time to live must be at least one second: omit it to set no expiry");
        }
        state.requireLevel(HostEntry.EXPIRY_LEVEL);
    }

    /** Returns this entry once the removal of its VM has started. */
    public ExpiryEntry beingRemoved() {
        return new ExpiryEntry(owner, expires, ttlS, true);
    }
}
