package dev.stardust.vm.worker.client;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.WorkerException;
import dev.stardust.vm.worker.qemu.QemuFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Chooses the worker for each VM and gives it access to the VM's directory. Keeps a worker ready for the next VM,
 * because a worker takes half a second to start and a VM only milliseconds. Runs on the {@link Workers} thread.
 */
final class WorkerChoice {
    private static final Logger LOG = LoggerFactory.getLogger(Workers.class);

    /** How long the idle shared worker of a group stays. */
    private static final Duration GROUP_LIFE = Duration.ofMinutes(10);

    private final Workers workers;
    private final WorkerSettings settings;
    private final Lane loop;
    private final Placeholders placeholders;
    final SpareWorkers spares;

    /** A swap may wait for the disk, which must not delay the fence. */
    private final Lane swaps = Background.shared().lane("vm-directories", Lane.UNLIMITED);

    WorkerChoice(Workers workers, WorkerSettings settings, Lane loop) {
        this.workers = workers;
        this.settings = settings;
        this.loop = loop;
        placeholders = new Placeholders(settings.workersDir().getParent());
        spares = new SpareWorkers(new SpareProcesses(workers), (delay, task) -> loop.after(delay.toMillis(), task));
    }

    /** Completes with a worker that expects the VM and may open its directory. */
    CompletableFuture<WorkerSlot> assign(CreateMachine vm, boolean strict, String group, boolean fenced) {
        if (strict) {
            // A shared worker still has the directory if the node or an earlier dedicated worker was killed.
            return release(vm.vm(), null)
                    .thenComposeAsync(released -> assignDedicated(WorkerUse.dedicated(vm, fenced, false)), loop);
        }
        WorkerUse use = WorkerUse.shared(vm.hypervisor().has(Capability.CHILD_PROCESS), fenced);
        WorkerSlot slot = sharedSlot(use, group);
        join(slot, group);
        slot.creating.add(vm.vm());
        if (!hasCapacity(slot)) {
            preStart(use, group);
        }
        return swap(() -> placeholders.grant(slot.handle.id(), vm.directory()))
                .thenApplyAsync(granted -> slot, loop)
                .exceptionallyComposeAsync(
                        failure -> {
                            slot.creating.remove(vm.vm());
                            if (failure.getCause() instanceof Placeholders.Exhausted) {
                                slot.retired = true;
                            } else {
                                LOG.warn(
                                        "VM {} gets a dedicated worker, because its directory cannot be given to a shared one: {}",
                                        vm.vm(),
                                        Causes.text(failure));
                            }
                            shutDownIfIdle(slot);
                            return assign(vm, true, group, fenced);
                        },
                        loop);
    }

    /**
     * Ends the access of shared workers to the directory of a VM that has no machine. Never fails.
     *
     * @param last the worker that has had the machine, or null
     */
    CompletableFuture<Void> release(String vm, WorkerSlot last) {
        Path directory = DataLayout.vms(settings.workersDir().getParent()).resolve(vm);
        return swap(() -> placeholders.revoke(directory, last == null ? null : last.handle.id()))
                .exceptionallyAsync(
                        failure -> {
                            LOG.warn("cannot end a shared worker's access to {}: {}", directory, Causes.text(failure));
                            if (last != null) {
                                last.retired = true;
                            }
                            return null;
                        },
                        loop);
    }

    private CompletableFuture<Void> swap(Placeholders.Change swap) {
        return CompletableFuture.runAsync(
                () -> {
                    try {
                        swap.run();
                    } catch (IOException e) {
                        throw new CompletionException(e);
                    }
                },
                swaps);
    }

    private CompletableFuture<WorkerSlot> assignDedicated(WorkerUse use) {
        if (!use.takesSpare() || !workers.startsProcesses()) {
            return spawnDedicated(use);
        }
        SpareKind kind = SpareKind.of(use.only(), use.fenced());
        // A swap would end the access of the other VMs that read a volume.
        Optional<WorkerSlot> spare = volumeUsers(use).findAny().isEmpty() ? spares.take(kind) : Optional.empty();
        return spare.map(slot -> assignSpare(slot, use))
                .orElseGet(() -> spawnDedicated(use))
                .thenApplyAsync(
                        slot -> {
                            spares.replaceAfter(slot, kind);
                            return slot;
                        },
                        loop);
    }

    private CompletableFuture<WorkerSlot> assignSpare(WorkerSlot spare, WorkerUse use) {
        String vm = use.only().vm();
        Map<String, Boolean> volumes = WorkerAccess.of(use.only()).volumes();
        spare.waitsForVm = false;
        spare.creating.add(vm);
        spare.volumes = volumes.keySet();
        CompletableFuture<Void> swapped = swap(() -> {
            WorkerAccess.record(spare.handle.directory(), use);
            placeholders.grantToSpare(spare.handle.id(), vm, volumes);
        });
        spare.granted = swapped.exceptionally(failure -> null);
        return swapped.thenCompose(granted -> spare.ready)
                .thenApply(ready -> spare)
                .exceptionallyComposeAsync(
                        failure -> {
                            LOG.info("cannot use a spare worker for VM {}: {}", vm, Causes.text(failure));
                            // The cause may last, such as volumes on another file system.
                            spares.drop();
                            // It may have some of the directories, so it must be gone before the VM gets a new worker.
                            spare.creating.remove(vm);
                            CompletableFuture<Void> gone =
                                    spare.gone.isDone() ? spare.gone : workers.shutDownWorker(spare, true);
                            return gone.thenComposeAsync(exited -> spawnDedicated(use), loop);
                        },
                        loop);
    }

    /** Starts a new worker that expects the VM. Its rules must name the directories that the VM's volumes have after any swap. */
    CompletableFuture<WorkerSlot> spawnDedicated(WorkerUse use) {
        Optional<WorkerSlot> swapping =
                volumeUsers(use).filter(slot -> !slot.granted.isDone()).findAny();
        if (swapping.isPresent()) {
            return swapping.get().granted.thenComposeAsync(swapped -> spawnDedicated(use), loop);
        }
        WorkerSlot slot = workers.spawn(use);
        slot.creating.add(use.only().vm());
        slot.volumes = WorkerAccess.of(use.only()).volumes().keySet();
        return CompletableFuture.completedFuture(slot);
    }

    /** Returns the workers whose VMs have one of this VM's volumes. */
    private Stream<WorkerSlot> volumeUsers(WorkerUse use) {
        Set<String> volumes = WorkerAccess.of(use.only()).volumes().keySet();
        return workers.slots.values().stream()
                .filter(slot -> slot.load() > 0 && !Collections.disjoint(slot.volumes, volumes));
    }

    private void retireWorkersThatCannotStartQemu() {
        for (WorkerSlot slot : List.copyOf(workers.slots.values())) {
            if (slot.qemu
                    && hasCapacity(slot)
                    && ProcessHandle.of(slot.handle.process().pid())
                            .flatMap(process -> process.info().startInstant())
                            .filter(QemuFiles::replacedSince)
                            .isPresent()) {
                LOG.info("worker {} gets no more VMs, because QEMU or setpriv was upgraded", slot.handle.id());
                slot.retired = true;
                shutDownIfIdle(slot);
            }
        }
    }

    private WorkerSlot sharedSlot(WorkerUse use, String group) {
        if (use.qemu() && settings.confined() && HostSystem.IS_LINUX && workers.startsProcesses()) {
            retireWorkersThatCannotStartQemu();
        }
        return sharedSlots(use.qemu(), use.fenced(), group)
                .max(Comparator.comparingInt(WorkerSlot::load).thenComparing(slot -> slot.group != null))
                .orElseGet(() -> workers.spawn(use));
    }

    /** Returns the shared workers that can take such a VM. A null group matches only unused workers. */
    private Stream<WorkerSlot> sharedSlots(boolean qemu, boolean fenced, String group) {
        return workers.slots.values().stream()
                .filter(slot -> slot.qemu == qemu && slot.fenced == fenced && hasCapacity(slot))
                .filter(slot -> slot.group == null || slot.group.equals(group));
    }

    private boolean hasCapacity(WorkerSlot slot) {
        return !slot.strict
                && !slot.ending
                && !slot.retired
                && !slot.ready.isCompletedExceptionally()
                && slot.load() < settings.capacity(slot.qemu);
    }

    /** A worker keeps the group of its first VM for life, because that VM may have compromised it. */
    private static void join(WorkerSlot slot, String group) {
        if (slot.group == null && !group.isEmpty()) {
            try {
                Files.writeString(groupFile(slot.handle.directory()), group);
            } catch (IOException e) {
                throw new WorkerException(
                        WorkerException.Code.INTERNAL, "cannot record the group of a worker: " + e.getMessage(), e);
            }
        }
        slot.group = group;
    }

    /** The file is outside the worker's directory, so that the worker cannot change it. */
    private static Path groupFile(Path worker) {
        return worker.resolveSibling(worker.getFileName() + ".group");
    }

    /** Starts a shared worker for an expected VM, unless one has capacity. */
    void preStart(WorkerUse use, String group) {
        try {
            sharedSlot(use, group);
        } catch (WorkerException e) {
            LOG.warn("cannot pre-start a worker for the next VM: {}", e.getMessage());
        }
    }

    /** Shuts down an empty worker, unless it is the only shared worker of its kind and group with free capacity. */
    void shutDownIfIdle(WorkerSlot slot) {
        if (slot.load() > 0 || slot.ending || !slot.ready.isDone()) {
            return;
        }
        if (slot.strict
                || slot.retired
                || sharedSlots(slot.qemu, slot.fenced, slot.group).anyMatch(other -> other != slot)) {
            Workers.logFailure(workers.shutDownWorker(slot, false));
        } else if (slot.group != null && !slot.group.isEmpty()) {
            // The group may never have a VM again.
            if (slot.expiry != null) {
                slot.expiry.cancel();
            }
            slot.expiry = loop.after(GROUP_LIFE.toMillis(), () -> {
                slot.retired |= slot.load() == 0;
                shutDownIfIdle(slot);
            });
        }
    }

    /** Loads the state of the workers that an earlier node process has left. */
    void adopted() throws IOException {
        for (WorkerSlot slot : workers.slots.values()) {
            Path file = groupFile(slot.handle.directory());
            slot.group = Files.exists(file) ? Files.readString(file) : "";
            slot.volumes = recordedVolumes(slot);
            try {
                placeholders.clear(slot.handle.id());
            } catch (IOException e) {
                LOG.warn(
                        "worker {} gets no more VMs, because its placeholders cannot be emptied: {}",
                        slot.handle.id(),
                        e.toString());
                slot.retired = true;
            }
        }
        placeholders.keepOnly(workers.slots.keySet());
    }

    private static Set<String> recordedVolumes(WorkerSlot slot) {
        try {
            return WorkerAccess.volumesOf(slot.handle.directory()).stream()
                    .map(Path::toString)
                    .collect(Collectors.toSet());
        } catch (IOException e) {
            LOG.warn("cannot read which volumes worker {} has: {}", slot.handle.id(), e.getMessage());
            return Set.of();
        }
    }

    /** Deletes what the node keeps beside the directory of a worker that has exited. */
    void forget(Path worker) throws IOException {
        WorkerAccess.forget(worker);
        Files.deleteIfExists(groupFile(worker));
        swaps.offer(() -> placeholders.delete(worker.getFileName().toString()));
    }

    void close() {
        swaps.finish();
    }
}
