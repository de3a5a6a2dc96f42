package dev.stardust.vm.machine.driver;

import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.machine.LazyMemoryLoader;
import dev.stardust.vm.machine.MachineRequests;
import dev.stardust.vm.machine.MachineRequests.Loading;
import dev.stardust.vm.machine.PlacedVm;
import dev.stardust.vm.machine.PostCopyMemory;
import dev.stardust.vm.machine.SavedMemories;
import dev.stardust.vm.machine.StateRefusedException;
import dev.stardust.vm.machine.UntrustedStates;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SavedState;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.state.StartSource.Restore;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.save.RejectedSaveException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The common part of the drivers that run virtual machines: it boots them, or continues them from saved memory. */
public abstract class HypervisorDriver implements Driver {
    private static final Logger LOG = LoggerFactory.getLogger(HypervisorDriver.class);

    protected final DriverContext node;
    private final MachineRequests requests;
    private final BlockingTasks blocking;

    protected HypervisorDriver(DriverContext node) {
        this.node = node;
        this.requests = node.requests();
        this.blocking = node.blocking();
    }

    @Override
    public CompletionStage<RemoteMachine> start(PlacedVm vm, StartSource source) {
        if (source instanceof Restore restore) {
            return restore(vm, restore);
        }
        if (source.continuesGuest()) {
            return createWaiting(vm, source, Loading.COMPLETE);
        }
        return node.admit(() -> boot(vm, source));
    }

    @Override
    public CompletionStage<Void> stop(RemoteMachine machine) {
        return machine.destroy();
    }

    /** Continues the lazy loading of the guest's RAM and of its DAX window. */
    @Override
    public void recover(ResolvedSpec vm) throws IOException {
        try {
            Optional<SavedState> saved = SavedState.of(vm);
            if (saved.isPresent() && !PostCopyMemory.isIncomplete(directory(vm.name()))) {
                node.memories().resume(saved.get(), directory(vm.name()));
            }
        } finally {
            requests.windows().resume(vm);
        }
    }

    private Path directory(String vm) {
        return node.disks().directories().of(vm);
    }

    private CompletionStage<RemoteMachine> boot(PlacedVm vm, StartSource source) {
        CompletionStage<RemoteMachine> booted = createAndRun(vm, source);
        return booted.exceptionally(failure -> null)
                .thenCompose(finished -> releaseBootFiles(vm.name()))
                .thenCompose(released -> booted);
    }

    /** Never fails, because the VM may already be running. */
    private CompletionStage<Void> releaseBootFiles(String vm) {
        if (!requests.holdsBootFiles(vm)) {
            return CompletableFuture.completedStage(null);
        }
        return blocking.run(() -> requests.releaseBootFiles(vm)).exceptionally(failure -> {
            LOG.warn("cannot delete the boot files of VM {}: {}", vm, Causes.text(failure));
            return null;
        });
    }

    private CompletionStage<RemoteMachine> createAndRun(PlacedVm vm, StartSource source) {
        if (vm.fillMemory() != null) {
            return createWaiting(vm, source, Loading.COMPLETE)
                    .thenCompose(machine -> DriverContext.destroyOnFailure(machine, machine.resume()));
        }
        return blocking.get(() -> requests.prepare(vm, source, Loading.COMPLETE))
                .thenCompose(create -> node.startInWorker(vm, create));
    }

    /** Tries a spare guest, then lazily loaded memory, then complete memory. */
    private CompletionStage<RemoteMachine> restore(PlacedVm vm, Restore source) {
        if (!HostSystem.IS_LINUX) {
            return CompletableFuture.failedStage(
                    new StateRefusedException(new IOException(HostSystem.needsLinux("restoring saved memory"))));
        }
        return takeSpare(vm, source)
                .thenCompose(spare ->
                        spare.map(CompletableFuture::completedStage).orElseGet(() -> resume(vm, source, Loading.LAZY)))
                .exceptionallyCompose(failure -> retryWithCompleteMemory(vm, source, failure))
                .exceptionallyCompose(failure -> CompletableFuture.failedFuture(
                        source.isCachedBoot() ? cachedBootFailed(source, failure) : failure));
    }

    /** Returns a running machine for the saved state, if the driver has one ready. */
    protected CompletionStage<Optional<RemoteMachine>> takeSpare(PlacedVm vm, Restore source) {
        return CompletableFuture.completedStage(Optional.empty());
    }

    /** A saved state is not given up only because lazy loading was unavailable or a page arrived late. */
    private CompletionStage<RemoteMachine> retryWithCompleteMemory(PlacedVm vm, Restore source, Throwable failure) {
        Throwable cause = Causes.of(failure);
        boolean mayHelp = cause instanceof LazyMemoryLoader.TooManyReadersException
                || (cause instanceof StateRefusedException && SavedMemories.isLazy(directory(vm.name())));
        if (!mayHelp) {
            return CompletableFuture.failedStage(failure);
        }
        // If lazy loading fails, the retry meets the same error and reports it.
        return node.memories()
                .arrived(source.saved())
                .exceptionally(late -> null)
                .thenCompose(over -> resume(vm, source, Loading.COMPLETE));
    }

    /** Whatever is wrong with a cached boot, the VM can still boot. A state that the machine refused is evicted. */
    private Throwable cachedBootFailed(Restore source, Throwable failure) {
        if (Causes.of(failure) instanceof StateRefusedException) {
            node.bootCache().evict(source.name());
            return failure;
        }
        return new StateRefusedException(failure);
    }

    /** Creates a machine on the saved memory, loads the device state and runs it. */
    protected CompletionStage<RemoteMachine> resume(PlacedVm vm, Restore source, Loading loading) {
        return node.admit(() -> createWaiting(vm, source, loading)
                .thenCompose(machine -> loadStateAndRun(machine, vm.spec(), source.saved())));
    }

    /** Destroys the machine if it cannot run. */
    private CompletionStage<RemoteMachine> loadStateAndRun(RemoteMachine machine, ResolvedSpec spec, SavedState saved) {
        return DriverContext.destroyOnFailure(
                machine,
                blocking.get(() -> node.memories().state(saved, spec.hypervisor()))
                        .thenCompose(state -> machine.restoreState(state).exceptionally(failure -> {
                            throw new StateRefusedException(failure);
                        }))
                        .thenCompose(done -> machine.resume()));
    }

    private CompletionStage<RemoteMachine> createWaiting(PlacedVm vm, StartSource source, Loading loading) {
        return blocking.get(() -> {
                    UntrustedStates.requireLoadable(vm.spec(), node.workers());
                    return requests.prepare(vm, source, loading);
                })
                .thenCompose(create -> node.createInWorker(vm, create))
                .thenCompose(machine -> fillMemory(vm, machine));
    }

    private static CompletionStage<RemoteMachine> fillMemory(PlacedVm vm, RemoteMachine machine) {
        if (vm.fillMemory() == null) {
            return CompletableFuture.completedStage(machine);
        }
        return DriverContext.destroyOnFailure(machine, vm.fillMemory().apply(machine))
                .exceptionallyCompose(failure -> CompletableFuture.failedStage(
                        Causes.of(failure) instanceof RejectedSaveException
                                ? new StateRefusedException(failure)
                                : failure));
    }
}
