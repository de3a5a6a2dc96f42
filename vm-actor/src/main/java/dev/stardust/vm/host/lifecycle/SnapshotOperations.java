package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.VmSaver.Saved;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.lifecycle.SleepOperations.Need;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.storage.HostTasks;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Queues the snapshots of a VM. Runs on the thread of its {@link VmActor}. */
public record SnapshotOperations(VmContext vm) {
    private static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(1);

    private VmSaver saver() {
        return vm.services.snapshots();
    }

    /** Takes a snapshot. The barrier is null for a snapshot of a single VM. */
    public void take(HostActor.SaveBase request, SnapshotBarrier barrier) {
        Consumer<Saved> reply = request.replyTo()::tell;
        Operation snapshot = Operation.lasting(
                OperationKind.SNAPSHOT,
                refusal -> reply.accept(Saved.failed(refusal.message())),
                operation -> track(operation, begin(request, barrier), reply));
        boolean needsGuest = request.how().needsGuest() || !request.when().isEmpty();
        vm.queue.submit(new SleepOperations(vm).withGuest(snapshot, () -> needsGuest ? Need.RUNNING : Need.NOTHING));
    }

    /** Takes the snapshot for a cached boot, unless the VM is busy: another operation may be waiting for the guest's setup. */
    public void takeBoot(RemoteMachine booted, Supplier<CompletionStage<Saved>> snapshot, Consumer<Saved> reply) {
        vm.queue.submit(Operation.lasting(
                        OperationKind.SNAPSHOT,
                        refusal -> reply.accept(Saved.failed(refusal.message())),
                        operation -> track(
                                operation,
                                vm.runningMachine().filter(booted::equals).isPresent() ? snapshot.get() : impossible(),
                                reply))
                .inBackground()
                .hide());
    }

    /** Makes a new actor wait for the snapshot of an earlier VM of its name, which would otherwise rebase the wrong disks. */
    void adoptUnfinished() {
        if (saver().isBusy(vm.name)) {
            vm.finishAfter(
                    vm.queue.adopt(OperationKind.STORE).hide(), saver().finished(vm.name), (done, failure) -> {});
        }
    }

    private CompletionStage<Saved> begin(HostActor.SaveBase request, SnapshotBarrier barrier) {
        SnapshotOptions how = request.how();
        boolean disksOnly = !how.needsGuest();
        RemoteMachine machine = vm.state() == VmState.RUNNING || (disksOnly && vm.state() == VmState.PAUSED)
                ? vm.transitions.machine()
                : null;
        // A sleeping VM has no machine, so its disks are saved like those of a stopped one.
        boolean stopped = vm.state().rests() || (disksOnly && vm.state() == VmState.SLEEPING);
        if (machine == null && !(stopped && request.when().isEmpty() && barrier == null)) {
            return impossible();
        }
        VmRecord record = vm.transitions.record();
        if (machine != null && how.savesState()) {
            SaveRestrictions.requireSavableDisks(record.spec());
            if (barrier == null) {
                SaveRestrictions.requireSavableMemory(record.spec());
            } else {
                record.spec().requireSavable(); // The other users of its shared volumes are saved with it.
            }
        }
        if (machine == null && how.withoutVolumes() != null) {
            record = record.withSpec(record.spec().withVolumes(List.of()));
        }
        List<VolumeMount> writable = record.spec().extras().volumes().stream()
                .filter(volume -> !volume.readOnly())
                .toList();
        Runnable unlock;
        try {
            unlock = vm.services.volumes().lockForSnapshot(vm.name, writable);
        } catch (ClusterException e) {
            return CompletableFuture.completedStage(Saved.failed(e.getMessage()));
        }
        try {
            return save(record, machine, request, barrier);
        } finally {
            saver().finished(vm.name).thenRun(unlock);
        }
    }

    /** @param machine null for a stopped or sleeping VM */
    private CompletionStage<Saved> save(
            VmRecord record, RemoteMachine machine, HostActor.SaveBase request, SnapshotBarrier barrier) {
        SnapshotOptions how = request.how();
        if (machine == null) {
            return unlessRemoved(saver().saveDisks(record, how));
        }
        var hooks =
                SnapshotHooks.of(request, record.spec(), vm.services.guests().agents());
        return saver().save(
                        record, machine, barrier == null ? hooks : SnapshotHooks.behind(barrier, hooks, machine), how);
    }

    /** A stopped VM's disk that is deleted before it is frozen would count as unchanged. */
    private CompletionStage<Saved> unlessRemoved(CompletionStage<Saved> saving) {
        return saver().goesOn(vm.name)
                .thenApplyAsync(captured -> vm.state() == VmState.GONE, vm::later)
                .thenCompose(gone -> gone
                        ? CompletableFuture.completedStage(Saved.failed(OperationKind.SNAPSHOT.cannot(vm.name)
                                + "the VM was removed before its disks were captured"))
                        : saving);
    }

    private CompletionStage<Saved> impossible() {
        return CompletableFuture.completedStage(Saved.failed(
                OperationKind.SNAPSHOT.cannot(vm.name) + "it is " + vm.state().label()));
    }

    /** The reply does not wait until the VM's disks are rebased onto the new chunks, but the operation does. */
    private void track(Operation operation, CompletionStage<Saved> saved, Consumer<Saved> reply) {
        saver().goesOn(vm.name).thenRun(() -> vm.later(() -> operation.become(OperationKind.STORE)));
        vm.after(PROGRESS_INTERVAL, () -> showProgress(operation));
        saved.whenComplete((result, failure) -> vm.later(() -> {
            operation.become(OperationKind.STORE);
            operation.hide();
            vm.publishActivity();
            reply.accept(failure == null ? result : Saved.failed(operation.explain(failure)));
        }));
        vm.finishAfter(operation, saver().finished(vm.name), (done, failure) -> {});
    }

    private void showProgress(Operation operation) {
        if (operation.ended().toCompletableFuture().isDone() || !(vm.services.host() instanceof LocalVmHost host)) {
            return;
        }
        host.services()
                .disks()
                .volumes()
                .tasks()
                .find(HostTasks.Subject.ofVm(vm.name))
                .filter(task -> task.totalBytes() > 0)
                .ifPresent(task -> operation.describe(
                        operation.kind().activity() + ", " + 100 * task.doneBytes() / task.totalBytes() + "%"));
        vm.after(PROGRESS_INTERVAL, () -> showProgress(operation));
    }
}
