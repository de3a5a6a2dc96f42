package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.spec.VolumeMount;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * A named volume, under the cluster state key {@code volumes/NAME}. The host creates the disk on first use. Each deploy
 * that uses the volume rewrites the entry unchanged, so that a concurrent removal fails.
 *
 * @param host id of the host that stores it
 * @param sizeMib its size in MiB
 * @param origin the manifest of its initial content, or null if it started empty
 * @param unfilled true until the host has the initial content; else null
 * @param replicated true if it is replicated, which applies to every VM that writes to it; else null
 * @param mountable true if the cluster created its file system and no VM could write to it since, so that a host may
 *     mount it for a container; else null
 * @param id distinguishes the volume from earlier volumes of its name; null if an older version wrote the entry
 * @param copyOn id of a second host that has the same content while the volume's readers migrate; else null. See
 *     {@link ReadOnlyCopy}
 * @param minCopies 1 if a replicated volume may continue on a single copy; else null
 * @param owner null if no deployment has claimed the volume
 */
public record VolumeEntry(
        String host,
        int sizeMib,
        String origin,
        Boolean unfilled,
        Boolean replicated,
        Boolean mountable,
        String id,
        String copyOn,
        @JsonInclude(JsonInclude.Include.NON_NULL) Integer minCopies,
        @JsonInclude(JsonInclude.Include.NON_NULL) VolumeOwner owner) {

    /** A volume without an id. */
    public VolumeEntry(
            String host, int sizeMib, String origin, Boolean unfilled, Boolean replicated, Boolean mountable) {
        this(host, sizeMib, origin, unfilled, replicated, mountable, null, null, null, null);
    }

    /** Creates a volume that is ready for use. */
    public VolumeEntry(String host, int sizeMib, String origin) {
        this(host, sizeMib, origin, null, null, null);
    }

    /** Creates an empty volume. */
    public VolumeEntry(String host, int sizeMib) {
        this(host, sizeMib, null);
    }

    /** Returns a copy with another size. */
    public VolumeEntry sized(int mib) {
        return new VolumeEntry(host, mib, origin, unfilled, replicated, mountable, id, copyOn, minCopies, owner);
    }

    /** Returns a copy that is replicated or local. */
    public VolumeEntry withDurability(boolean isReplicated, Integer minimum) {
        return new VolumeEntry(
                host, sizeMib, origin, unfilled, isReplicated ? true : null, mountable, id, copyOn, minimum, owner);
    }

    /** Returns a copy that records whether the host has the initial content. */
    public VolumeEntry filled(boolean filled) {
        return new VolumeEntry(
                host, sizeMib, origin, filled ? null : true, replicated, mountable, id, copyOn, minCopies, owner);
    }

    /** Returns a copy that containers can or cannot use. */
    public VolumeEntry withMountable(boolean may) {
        return new VolumeEntry(
                host, sizeMib, origin, unfilled, replicated, may ? true : null, id, copyOn, minCopies, owner);
    }

    /** Returns the entry of the volume when only another host has it. */
    public VolumeEntry movedTo(String other) {
        return new VolumeEntry(other, sizeMib, origin, null, replicated, mountable, id, null, minCopies, owner);
    }

    /** Returns the entry of a new volume, with an id of its own. */
    public VolumeEntry withNewId() {
        return withId(UUID.randomUUID().toString().replace("-", ""));
    }

    /** Returns a copy with another id, or without one if {@code other} is null. */
    public VolumeEntry withId(String other) {
        return new VolumeEntry(host, sizeMib, origin, unfilled, replicated, mountable, other, copyOn, minCopies, owner);
    }

    /** Returns the entry with a read-only copy on another host, or without one if {@code other} is null. */
    public VolumeEntry withCopyOn(String other) {
        return new VolumeEntry(host, sizeMib, origin, unfilled, replicated, mountable, id, other, minCopies, owner);
    }

    /** Returns a copy with another owner, which may be null. */
    public VolumeEntry withOwner(VolumeOwner other) {
        return new VolumeEntry(host, sizeMib, origin, unfilled, replicated, mountable, id, copyOn, minCopies, other);
    }

    /** Whether a host has the volume, or its read-only copy. */
    public boolean isOn(String candidate) {
        return candidate.equals(host) || candidate.equals(copyOn);
    }

    /**
     * Extends a transaction that places a VM so that the volumes that it writes to move too. Other transactions are returned unchanged.
     */
    public static Txn along(Txn txn, String vm, KvState state) {
        String host = txn.then().stream()
                .flatMap(op -> op instanceof Op.Put put && put.key().equals(Kind.PLACEMENTS.key(vm))
                        ? Stream.of(Kind.PLACEMENTS.read(put.value()).host())
                        : Stream.empty())
                .findFirst()
                .orElse(null);
        if (host == null) {
            return txn;
        }
        List<Op> then = new ArrayList<>(txn.then());
        for (VolumeMount mount : read(state, Kind.VMS, vm)
                .map(entry -> entry.spec().extras().volumes())
                .orElse(List.of())) {
            read(state, Kind.VOLUMES, mount.name())
                    .filter(volume -> !mount.readOnly())
                    .ifPresent(volume -> then.add(Kind.VOLUMES.put(mount.name(), volume.movedTo(host))));
        }
        return new Txn(txn.requestId(), txn.when(), then, txn.otherwise());
    }

    private static <T> Optional<T> read(KvState state, Kind<T> kind, String name) {
        return state.get(kind.key(name)).map(entry -> kind.read(entry.value()));
    }
}
