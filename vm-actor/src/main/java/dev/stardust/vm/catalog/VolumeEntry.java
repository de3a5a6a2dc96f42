package dev.stardust.vm.catalog;

import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.vm.spec.VolumeMount;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The value of the registry key {@code volumes/NAME}: a named volume. Its host makes the disk when a VM uses it first.
 * Written again with the same value by each deployment that uses it, so that one that removes it meanwhile does not apply.
 *
 * @param host id of the host that has it
 * @param sizeMib its size in MiB
 * @param origin the manifest of what it began with, or null for nothing
 * @param unfilled true until its host has that; else null
 * @param replicated true if it was created as replicated, which applies to every VM that writes to it; else null
 */
public record VolumeEntry(String host, int sizeMib, String origin, Boolean unfilled, Boolean replicated) {
    /** A volume whose durability is left to its VMs. */
    public VolumeEntry(String host, int sizeMib, String origin, Boolean unfilled) {
        this(host, sizeMib, origin, unfilled, null);
    }

    /** One that VMs may have. */
    public VolumeEntry(String host, int sizeMib, String origin) {
        this(host, sizeMib, origin, null);
    }

    /** One that begins empty. */
    public VolumeEntry(String host, int sizeMib) {
        this(host, sizeMib, null);
    }

    /** The same of another size. */
    public VolumeEntry sized(int mib) {
        return new VolumeEntry(host, mib, origin, unfilled, replicated);
    }

    /** The same, whose host has its content or not. */
    public VolumeEntry filled(boolean filled) {
        return new VolumeEntry(host, sizeMib, origin, filled ? null : true, replicated);
    }

    /** The same volume on another host. */
    public VolumeEntry movedTo(String other) {
        return new VolumeEntry(other, sizeMib, origin, null, replicated);
    }

    /** A transaction that gives a VM another host, with its volumes; any other as it is. */
    public static Txn along(Txn txn, String vm, RegistryState state) {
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
                    .ifPresent(volume -> then.add(Kind.VOLUMES.put(mount.name(), volume.movedTo(host))));
        }
        return new Txn(txn.requestId(), txn.when(), then, txn.otherwise());
    }

    private static <T> Optional<T> read(RegistryState state, Kind<T> kind, String name) {
        return state.get(kind.key(name)).map(entry -> kind.read(entry.value()));
    }
}
