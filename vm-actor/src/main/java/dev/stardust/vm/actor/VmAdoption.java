package dev.stardust.vm.actor;

import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SavedState;
import dev.stardust.vm.hotplug.HotplugHost;
import dev.stardust.vm.sleep.Hibernation;
import dev.stardust.vm.snapshot.Snapshotter;
import dev.stardust.vm.start.BlockingTasks;
import dev.stardust.vm.worker.RemoteMachine;
import dev.stardust.vm.worker.Workers;
import java.io.IOException;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Takes over the VMs that a restarted node finds, and completes the operations that were interrupted. Methods block. */
record VmAdoption(LocalVmHost host, VmRecords records, Workers workers, HotplugHost parts) {
    private static final Logger LOG = LoggerFactory.getLogger(VmAdoption.class);

    /** Records the hotplug step that the worker completed while the node was killed. */
    private void recordLastStep(VmRecord record, RemoteMachine machine) throws IOException {
        Optional<ResolvedSpec> actual = parts.journal().unrecorded(record.spec(), machine);
        if (actual.isPresent()) {
            records.save(record.withSpec(actual.get()));
        }
    }

    /** See {@link LocalVmHost#resume}. */
    void resume(Set<String> running) throws IOException {
        for (VmRecord record : records.all().values()) {
            workers.machine(record.name())
                    .ifPresent(machine -> takeOver(record.name(), () -> recordLastStep(record, machine)));
            if (record.state() == VmState.RUNNING && record.spec().extras().hardware() != null) {
                takeOver(record.name(), () -> recordGrownDisks(record.name()));
            }
        }
        Set<String> inUse = new HashSet<>();
        for (VmRecord record : records.all().values()) {
            if (running.contains(record.name())
                    && !host.hibernation().image(record.name()).isValid()) {
                host.replicas().ifPresent(copies -> copies.resume(record.spec(), record.epoch()));
                if (record.spec().extras().persistentMemory() != null
                        && !parts.mover().isInterrupted(record.name())) {
                    workers.machine(record.name())
                            .ifPresent(machine -> takeOver(record.name(), () -> adopt(record, machine)));
                }
                // The node may have died during a snapshot.
                workers.machine(record.name()).ifPresent(machine -> Snapshotter.releaseExport(machine));
                SavedState.of(record.spec()).ifPresent(saved -> {
                    inUse.add(saved.memory());
                    takeOver(record.name(), () -> host.memories().resume(saved, host.folder(record.name())));
                });
                parts.requests().containers().adopt(record.spec());
                takeOver(record.name(), () -> parts.requests().windows().resume(record.spec()));
                takeOver(record.name(), () -> host.disks().resume(record.spec(), host.folder(record.name())));
            }
        }
        try {
            host.memories().removeLeftovers(inUse);
        } catch (IOException e) {
            LOG.warn("cannot delete an unused memory file: {}", e.toString());
        }
    }

    private void recordGrownDisks(String vm) throws IOException {
        VmRecord record = records.find(vm).orElseThrow();
        ResolvedSpec actual = parts.growth().recover(record.spec());
        if (!actual.equals(record.spec())) {
            records.save(record.withSpec(actual));
        }
    }

    /** Destroys a machine whose start was interrupted, because its persistent memory may be incomplete. */
    private void adopt(VmRecord record, RemoteMachine machine) {
        if (record.state() == VmState.STARTING
                && machine.status().toCompletableFuture().join().phase() == MachineStatus.Phase.CREATED) {
            machine.destroy().toCompletableFuture().join();
        } else {
            host.persistentMemories().orElseThrow().adopt(record.spec(), machine);
        }
    }

    static void takeOver(String vm, BlockingTasks.Step step) {
        try {
            step.run();
        } catch (IOException | RuntimeException e) {
            LOG.error("cannot take over VM {}: {}", vm, e.getMessage());
        }
    }

    /** A VM with a valid image sleeps, whatever its record says. Any other VM keeps its machine, or has failed. */
    void recoverSleep(VmRecord record, boolean assigned) throws IOException {
        Hibernation hibernation = host.hibernation();
        Optional<RemoteMachine> machine = workers.machine(record.name());
        boolean mayContinue =
                assigned && (record.state() == VmState.RUNNING || record.state().isSuspended());
        if (mayContinue && hibernation.image(record.name()).isValid()) {
            machine.ifPresent(saved -> saved.destroy().toCompletableFuture().join());
            if (record.state() != VmState.SLEEPING) {
                records.save(record.in(VmState.SLEEPING, ""));
            }
            hibernation.settle(record.spec());
            return;
        }
        if (record.state() == VmState.SLEEPING) {
            records.save(record.in(VmState.RUNNING, ""));
        }
        if (mayContinue && machine.isPresent()) {
            hibernation.cancel(host.placed(record, null), machine.get(), record.state() == VmState.PAUSED);
        } else {
            hibernation.discard(record.name());
        }
    }
}
