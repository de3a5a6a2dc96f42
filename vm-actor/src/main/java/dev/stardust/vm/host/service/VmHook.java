package dev.stardust.vm.host.service;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.machine.Preparation;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * What happens to one feature of a VM, such as its disks or its networks, when the VM is prepared, suspended, moved,
 * recovered and released. A hook overrides only the methods that concern its feature. {@code StandardHooks} has the
 * list, and {@link VmHooks} runs it.
 *
 * <p>A method that takes {@code next} wraps the remaining hooks and the operation itself: it calls {@code next} once, and
 * undoes its own work if that fails. Methods may block unless they return a stage.
 */
public interface VmHook {
    /** The key of the persistent memory's save file among the {@link #storedFiles}. */
    String MEMORY_SAVE = "memory";

    /** The operation that runs a hook. A later operation may cancel it. */
    interface Cancellable {
        /** Throws a {@code ClusterException} if the operation is cancelled. */
        void checkCancelled();

        /** Returns a copy of a step that fails as soon as the operation is cancelled. */
        <T> CompletableFuture<T> unlessCancelled(CompletionStage<T> step);
    }

    /** The start of one machine. See {@link PlacedVm} for {@code fillMemory}. */
    record Start(VmRecord vm, StartSource source, Function<RemoteMachine, CompletionStage<?>> fillMemory) {}

    /** A pause or, if {@code sleeps}, a sleep. With {@code onlyIfIdle}, an open connection cancels the sleep. */
    record Suspension(VmRecord vm, boolean sleeps, boolean onlyIfIdle, GuestHandler guests, Cancellable operation) {
        /** After this time, a guest that hangs or still boots is treated like one without an agent. */
        public static final int GUEST_TIMEOUT_S = 15;

        /** Waits for a step that a guest can delay. Returns empty if it fails, takes too long or is cancelled. */
        public <T> Optional<T> attempt(CompletionStage<T> step) {
            return Optional.ofNullable(operation
                    .unlessCancelled(step)
                    .orTimeout(GUEST_TIMEOUT_S, TimeUnit.SECONDS)
                    .exceptionally(failure -> null)
                    .join());
        }
    }

    /** One end of a migration: the host {@code self}. */
    record Move(VmRecord vm, String self, StateCache stateCache) {}

    // Prepare: in the order of the list.

    /**
     * Returns the record that a boot or a restore uses.
     *
     * @param replaced the VM's former spec if this start changes it, otherwise null
     * @param fresh whether the VM's disks have never been written to
     */
    default VmRecord configure(VmRecord vm, ResolvedSpec replaced, boolean fresh) throws IOException {
        return vm;
    }

    /** Wraps the start of a machine: a boot, a restore, a wake or an incoming migration. */
    default CompletionStage<RemoteMachine> start(Start start, Function<Start, CompletionStage<RemoteMachine>> next) {
        return next.apply(start);
    }

    /** Creates the feature's resources for a new machine. A driver calls it during {@link #start}, once for each attempt. */
    default void prepare(Preparation machine) throws IOException {}

    /** Returns a warning for the user of a running VM, or an empty string. The last hook with a warning wins. Does not block. */
    default String warning(String vm) {
        return "";
    }

    /** Observes each change of a VM's state, readiness or health. Does not block. */
    default void statusChanged(ResolvedSpec spec, VmView vm) {}

    // Suspend: in the order of the list.

    /** Wraps a pause, or a whole sleep. */
    default void suspend(Suspension suspension, Step next) throws IOException {
        next.run();
    }

    /** Wraps the step of a sleep that saves the machine. New connections already wait. */
    default void sleep(Suspension suspension, Step next) throws IOException {
        next.run();
    }

    /** Wraps the step that reports a VM as running, once its guest executes again after a pause or a sleep. */
    default void resume(Suspension suspension, Step next) throws IOException {
        next.run();
    }

    /** Undoes a wake that has failed, in reverse order. */
    default void wakeFailed(String vm, GuestHandler guests, String why) {}

    // Move: in the order of the list.

    /** Adds the fields that the target of a migration needs to the offer. */
    default CompletionStage<?> outgoing(ResolvedSpec vm, ObjectNode offer) {
        return CompletableFuture.completedStage(null);
    }

    /** Accepts the offer on the target, before its machine starts. */
    default CompletionStage<?> incoming(Move move, String offer) {
        return CompletableFuture.completedStage(null);
    }

    /** Begins the slow steps of {@link #prepare} on the target, while the VM's disks are still arriving. */
    default void expect(VmRecord vm, boolean postCopy) throws IOException {}

    /** Runs on the source just before it pauses the guest for the last round. {@code target} is the other host's id. */
    default CompletionStage<?> handOver(String vm, String target) {
        return CompletableFuture.completedStage(null);
    }

    /** Runs on the target after the commit, before the guest resumes unless it has run ahead. */
    default CompletionStage<?> arrived(Move move) {
        return CompletableFuture.completedStage(null);
    }

    /** Ends a migration on either host. If the VM does not stay, its files are deleted next. */
    default CompletionStage<?> moved(Move move, boolean stays) {
        return CompletableFuture.completedStage(null);
    }

    /** Adds the files that a stopped VM takes along in a move, besides its disks. A key means the same on every host. */
    default void storedFiles(String vm, Map<String, Path> files) throws IOException {}

    // Recover after a node restart: in the order of the list. A hook that fails for one VM does not stop the others.

    /** Deletes the files that the previous node process has left, apart from those of the running VMs. */
    default void removeLeftovers(List<VmRecord> running) throws IOException {}

    /**
     * Takes over a VM, and returns its record as it should be.
     *
     * @param running whether its guest kept running while the node was down
     */
    default VmRecord recover(VmRecord vm, boolean running) throws IOException {
        return vm;
    }

    /**
     * Completes or cancels an interrupted operation, once the cluster state is known.
     *
     * @param assigned whether the VM still belongs on this host
     */
    default void recoverOperation(VmRecord vm, boolean assigned) throws IOException {}

    // Release: in reverse order.

    /** Runs before the machine of a stopping VM is destroyed. Returns a problem for the user, and never fails. */
    default CompletionStage<Optional<String>> stop(String vm) {
        return CompletableFuture.completedStage(Optional.empty());
    }

    /** Wraps each saving of a VM's record, and releases what the VM does not need in its new state. */
    default void release(VmRecord vm, Step next) throws IOException {
        next.run();
    }

    /** Returns to the content in the spec, after a restore or a reset. The VM has no machine. */
    default void reset(ResolvedSpec vm) throws IOException {}

    /** Wraps the deletion of a VM's record and directory, also if an earlier node process has begun it. */
    default void delete(String vm, Step next) throws IOException {
        next.run();
    }

    /** Frees what this node process has set up for a VM whose files are deleted. */
    default void deleted(String vm) throws IOException {}
}
