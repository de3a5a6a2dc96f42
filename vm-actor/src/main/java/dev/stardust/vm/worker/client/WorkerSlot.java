package dev.stardust.vm.worker.client;

import dev.stardust.cluster.background.Lane;
import dev.stardust.vm.worker.protocol.MachineInfo;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * The state that {@link Workers} tracks for one worker. {@code unwanted} lists VMs whose creation was reported as
 * failed and that must be destroyed if they appear.
 */
final class WorkerSlot {
    final boolean strict;
    final boolean qemu;
    final boolean fenced;
    final CompletableFuture<Void> ready = new CompletableFuture<>();
    final CompletableFuture<Void> gone = new CompletableFuture<>();

    /** Completes when its first guest runs. */
    final CompletableFuture<Void> running = new CompletableFuture<>();

    final Map<String, MachineInfo> machines = new HashMap<>();
    final Set<String> unwanted = new HashSet<>();
    WorkerHandle handle;

    /** The VMs that the worker is being given. */
    final List<String> creating = new ArrayList<>();

    boolean ending;

    /** Whether an earlier node process started it. */
    boolean found;

    /** Whether it keeps its machines but gets no new ones, for example because another build started it. */
    boolean retired;

    /** Whether it is a spare worker that has not been handed out. */
    boolean waitsForVm;

    /** The directories of the volumes that a dedicated worker may open. */
    Set<String> volumes = Set.of();

    /** Completes when these directories are no longer being swapped. */
    CompletableFuture<?> granted = CompletableFuture.completedFuture(null);

    /** The group of a shared worker's VMs; null until it gets its first VM. */
    String group;

    /** Shuts the idle worker of a group down. */
    Lane.Scheduled expiry;

    /** Whether its threads may be blocked on lazily loaded pages, and whether it was killed for that reason. */
    boolean mayHang;

    boolean killed;

    WorkerSlot(String worker) {
        strict = WorkerUse.isStrict(worker);
        qemu = WorkerUse.isOfQemu(worker);
        fenced = WorkerUse.isFenced(worker);
    }

    int load() {
        return machines.size() + creating.size();
    }

    /** Whether the node has given that VM to this worker. */
    boolean has(String vm) {
        return machines.containsKey(vm) || creating.contains(vm) || unwanted.contains(vm);
    }
}
