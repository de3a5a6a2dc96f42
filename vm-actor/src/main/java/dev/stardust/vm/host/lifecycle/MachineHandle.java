package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds a VM's current machine, and tracks its destruction so that the next start waits until it is gone. Confined to
 * the thread of its {@link VmActor}.
 */
final class MachineHandle {
    private static final Logger LOG = LoggerFactory.getLogger(MachineHandle.class);

    private final VmHost host;
    private final Supplier<ResolvedSpec> spec;

    private RemoteMachine machine;

    /** The destruction of the machine; null until it is requested. */
    private CompletionStage<Void> destruction;

    /** Completes when the previous machine, and anything else that blocks a start, is gone. */
    private CompletionStage<Void> released = CompletableFuture.completedFuture(null);

    /** Creates a handle. {@code machine} is null if the VM has none. */
    MachineHandle(VmHost host, Supplier<ResolvedSpec> spec, RemoteMachine machine) {
        this.host = host;
        this.spec = spec;
        this.machine = machine;
    }

    /** Returns the machine, or null if the VM has none. */
    RemoteMachine current() {
        return machine;
    }

    void attach(RemoteMachine started) {
        machine = started;
    }

    boolean isDestroyRequested() {
        return destruction != null;
    }

    /** Destroys the machine, if any, once {@code after} has completed. The handle keeps it until the VM has {@link #stopped}. */
    CompletionStage<Void> destroy(CompletionStage<?> after) {
        RemoteMachine running = machine;
        ResolvedSpec vm = spec.get();
        destruction = after.thenCompose(
                done -> running == null ? CompletableFuture.<Void>completedStage(null) : host.stopMachine(vm, running));
        return destruction;
    }

    /** Forgets the destruction of the previous run's machine. */
    void newRun() {
        destruction = null;
    }

    /** Gives up the machine of a VM that has stopped on request. */
    void stopped() {
        if (destruction == null) {
            release();
        } else {
            released = destruction.exceptionally(failure -> null);
        }
        machine = null;
    }

    /** Has the driver free a machine that no longer runs. The disk files remain. */
    void release() {
        if (machine != null) {
            RemoteMachine ended = machine;
            machine = null;
            released = host.stopMachine(spec.get(), ended).exceptionally(failure -> {
                LOG.debug("cannot release the machine of VM {}", ended.name(), failure);
                return null;
            });
        }
    }

    /** Destroys any machine of a VM that is leaving this host. Never fails. */
    CompletionStage<Void> remove() {
        RemoteMachine gone = machine;
        machine = null;
        if (gone == null) {
            return released.exceptionally(failure -> null);
        }
        return (destruction == null ? host.stopMachine(spec.get(), gone) : destruction).exceptionally(failure -> null);
    }

    /** Runs a cleanup once the previous machine is gone, and makes the next start wait for it. */
    void afterRelease(Supplier<CompletionStage<Void>> cleanup) {
        released = released.thenCompose(done -> cleanup.get());
    }

    /** Returns what the next start must wait for. A failure affects only that start. */
    CompletionStage<Void> takeReleased() {
        CompletionStage<Void> pending = released;
        released = CompletableFuture.completedFuture(null);
        return pending;
    }

    /** Completes when the previous machine is gone. Never fails. */
    CompletionStage<Void> released() {
        return released.exceptionally(failure -> null);
    }
}
