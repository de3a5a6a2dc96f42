package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.spec.VolumeMount;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Locks the volumes of this host. At any time a volume is used by one VM that writes, by any number of VMs that read,
 * or by one volume operation. Thread-safe.
 */
public final class VolumeLocks {
    private final VmHost host;
    private final VmSaver bases;
    private final Map<String, VolumeUse> vms = new TreeMap<>();
    /** The volumes with an operation in progress. */
    private final Set<String> busy = ConcurrentHashMap.newKeySet();
    /** The volumes that are being copied to another host. VMs may read them meanwhile. */
    private final Set<String> copying = ConcurrentHashMap.newKeySet();

    /** The volumes that VMs will have after the operations in progress, by VM. */
    private final Map<String, VolumeUse> reserved = new HashMap<>();

    /** The writable volumes of the snapshots in progress, which can outlast their VMs. */
    private final List<VolumeUse> snapshots = new ArrayList<>();

    public VolumeLocks(VmHost host, VmSaver bases) {
        this.host = host;
        this.bases = bases;
    }

    public synchronized void update(String vm, VmState state, List<VolumeMount> mounts) {
        if (mounts.isEmpty()) {
            vms.remove(vm);
        } else {
            vms.put(vm, new VolumeUse(vm, state.label(), mounts));
        }
    }

    public synchronized void forget(String vm) {
        vms.remove(vm);
        reserved.remove(vm);
    }

    /** Returns a message on why the VM cannot use these volumes now, or an empty string if it can. */
    synchronized String conflict(String vm, List<VolumeMount> wanted) {
        return wanted.stream()
                .filter(mount -> busy.contains(mount.name()) || (!mount.readOnly() && copying.contains(mount.name())))
                .map(VolumeMount::name)
                .map(VolumeLocks::busyMessage)
                .findFirst()
                .orElseGet(() -> VolumeUse.conflict(vm, wanted, uses()));
    }

    static String busyMessage(String volume) {
        return "volume " + volume + " is being copied or changed. Try again when that has finished";
    }

    /** Locks the volumes for a VM until {@link #unreserve}, or returns the {@link #conflict}. */
    public synchronized String reserve(String vm, List<VolumeMount> wanted) {
        String conflict = conflict(vm, wanted);
        if (conflict.isEmpty()) {
            reserved.put(vm, new VolumeUse(vm, VmState.RUNNING.label(), wanted));
        }
        return conflict;
    }

    public synchronized void unreserve(String vm) {
        reserved.remove(vm);
    }

    /**
     * Locks a VM's writable volumes against other snapshots and volume operations, which would erase the frozen layers.
     * Returns the action that unlocks them. Fails with CONFLICT.
     */
    synchronized Runnable lockForSnapshot(String vm, List<VolumeMount> writable) {
        String conflict = conflict(vm, writable);
        if (!conflict.isEmpty()) {
            throw new ClusterException(ErrorCode.CONFLICT, conflict);
        }
        for (VolumeMount volume : writable) {
            for (String other : VolumeUse.users(volume.name(), snapshots)) {
                if (!other.equals(vm)) {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "volume " + volume.name() + " is part of a snapshot of VM " + other
                                    + " that is still being stored. Try again when that has finished");
                }
            }
        }
        VolumeUse snapshot = new VolumeUse(vm, VmState.STOPPED.label(), writable);
        snapshots.add(snapshot);
        return () -> unlock(snapshot);
    }

    private synchronized void unlock(VolumeUse snapshot) {
        snapshots.remove(snapshot);
    }

    private List<VolumeUse> uses() {
        return Stream.concat(reserved.values().stream(), vms.values().stream()).toList();
    }

    /** Deletes a volume, unless a VM has it. */
    public synchronized void delete(String volume, Consumer<VmReply> reply) {
        List<String> users = VolumeUse.users(volume, uses());
        if (users.isEmpty()) {
            exclusively(volume, () -> host.deleteVolume(volume), (how, nothing) -> reply.accept(how));
        } else {
            reply.accept(VmReply.failed(
                    "",
                    ErrorCode.CONFLICT,
                    "cannot delete volume " + volume + ": it is attached to these VMs: " + String.join(", ", users)));
        }
    }

    /**
     * Locks volumes for a move, and returns the action that unlocks them. Fails with CONFLICT.
     *
     * @param allowsReaders whether VMs may read the volumes meanwhile
     */
    public synchronized Runnable lockForMove(List<String> volumes, boolean allowsReaders) {
        for (String volume : volumes) {
            String user = user(volume, allowsReaders);
            if (isBusy(volume) || user != null) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        user == null
                                ? busyMessage(volume)
                                : "volume " + volume + " is in use by VM " + user + ": try again");
            }
        }
        Set<String> locked = allowsReaders ? copying : busy;
        locked.addAll(volumes);
        return () -> volumes.forEach(locked::remove);
    }

    private boolean isBusy(String volume) {
        return busy.contains(volume) || copying.contains(volume);
    }

    /** Performs a volume operation, unless a running VM conflicts with it. */
    public synchronized void perform(VolumeRequest order) {
        String volume = order.volume();
        String reader = user(volume, false);
        String other = order.verb() == VolumeRequest.Verb.KEEP ? user(volume, true) : reader;
        if (other != null) {
            refuse(order, "volume " + volume + " is in use by VM " + other + ". Stop that VM first", other);
        } else if (VolumeUse.users(volume, uses()).stream().anyMatch(bases::isBusy)
                || !VolumeUse.users(volume, snapshots).isEmpty()) {
            refuse(order, busyMessage(volume), null);
        } else {
            exclusively(volume, () -> bases.atVolume(order, reader != null), (how, content) -> order.replyTo()
                    .tell(new VolumeRequest.Done(how, content, null)));
        }
    }

    private static void refuse(VolumeRequest order, String why, String vm) {
        order.replyTo().tell(new VolumeRequest.Done(VmReply.failed("", ErrorCode.CONFLICT, why), null, vm));
    }

    /** Returns whether a snapshot of another VM, which has stopped since, still reads a volume. */
    synchronized boolean isInSnapshotOfOther(String vm, String volume) {
        return VolumeUse.users(volume, snapshots).stream().anyMatch(other -> !other.equals(vm));
    }

    /** Returns the running VM that writes to a volume. */
    public synchronized Optional<String> writer(String volume) {
        return Optional.ofNullable(user(volume, true));
    }

    /** Returns a running VM that uses the volume (or writes to it, if {@code writing}), or null. */
    private String user(String volume, boolean writing) {
        List<VolumeMount> wanted = List.of(new VolumeMount(volume, "", writing, 0));
        return uses().stream()
                .filter(use -> !VolumeUse.conflict("", wanted, List.of(use)).isEmpty())
                .map(VolumeUse::vm)
                .findFirst()
                .orElse(null);
    }

    private <T> void exclusively(String volume, Supplier<CompletionStage<T>> work, BiConsumer<VmReply, T> reply) {
        if (copying.contains(volume) || !busy.add(volume)) {
            reply.accept(VmReply.failed("", ErrorCode.CONFLICT, busyMessage(volume)), null);
            return;
        }
        work.get().whenComplete((result, failure) -> {
            busy.remove(volume);
            reply.accept(failure == null ? VmReply.done("") : HostClient.failed("", failure), result);
        });
    }
}
