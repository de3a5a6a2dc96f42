package dev.stardust.vm.worker;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** What {@link Workers} keeps about a worker. {@code unwanted} are VMs whose creation was reported as failed. */
final class WorkerSlot {
    final boolean strict;
    final boolean qemu;
    final boolean fenced;
    final CompletableFuture<Void> ready = new CompletableFuture<>();
    final CompletableFuture<Void> gone = new CompletableFuture<>();
    final Map<String, MachineInfo> machines = new HashMap<>();
    final Set<String> unwanted = new HashSet<>();
    WorkerHandle handle;
    int creating;
    boolean ending;

    /** Whether an earlier node process started it. */
    boolean found;

    /** Whether that was another build: the worker keeps the machines that it has, and gets no more. */
    boolean retired;

    /** What a strict one is ready for that has no VM yet, else null. */
    WorkerUse spareFor;

    /** Whether its threads may be waiting for pages, and whether it was killed since they did. */
    boolean mayHang;

    boolean killed;

    WorkerSlot(String worker) {
        strict = WorkerUse.isStrict(worker);
        qemu = WorkerUse.isOfQemu(worker);
        fenced = WorkerUse.isFenced(worker);
    }

    int load() {
        return machines.size() + creating;
    }
}
