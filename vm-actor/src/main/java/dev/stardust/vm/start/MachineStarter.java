package dev.stardust.vm.start;

import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SavedState;
import dev.stardust.vm.catalog.StartSource;
import dev.stardust.vm.catalog.StartSource.Restore;
import dev.stardust.vm.driver.Capability;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.memory.Admission;
import dev.stardust.vm.persistence.save.RejectedSaveException;
import dev.stardust.vm.start.MachineRequests.Loading;
import dev.stardust.vm.worker.CreateMachine;
import dev.stardust.vm.worker.RemoteMachine;
import dev.stardust.vm.worker.Workers;
import java.io.IOException;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates a VM's machine in a worker process and brings it to its initial state, according to its {@link StartSource}.
 *
 * <p>Internal: not part of the supported API.
 */
public final class MachineStarter implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(MachineStarter.class);

    /** More than one, because a start also waits for files, chunks and other processes. */
    private static final int STARTS_PER_PROCESSOR = 2;

    /** Limits concurrent starts. More would only compete for the CPUs and all finish late. */
    private final AsyncPermits starts =
            new AsyncPermits(STARTS_PER_PROCESSOR * Runtime.getRuntime().availableProcessors());

    private final Admission admission = new Admission();
    private final MachineRequests requests;
    private final SavedMemories memories;
    private final VmDirectories directories;
    private final HypervisorChoice hypervisors;
    private final BootCache bootCache;
    private final Workers workers;
    private final BlockingTasks blocking;
    private final SpareGuests<RemoteMachine> spares;

    /** The operations of the host that spare guests need. */
    public interface Host {
        /** Returns the placement under which a spare guest runs until a VM takes it over. */
        PlacedVm placeSpare(ResolvedSpec spare);

        /** Deletes all files and networks of a VM or spare guest. */
        CompletionStage<Void> delete(String vm);
    }

    public MachineStarter(
            Host host,
            MachineRequests requests,
            SavedMemories memories,
            HostDisks disks,
            HypervisorChoice hypervisors,
            BootCache bootCache,
            Workers workers,
            SpareLinks spareLinks,
            BlockingTasks blocking) {
        this.requests = requests;
        this.memories = memories;
        this.directories = disks.directories();
        this.hypervisors = hypervisors;
        this.bootCache = bootCache;
        this.workers = workers;
        this.blocking = blocking;
        this.spares = new SpareGuests<>(new SpareMachines(host, this, memories, workers, disks, spareLinks, blocking));
    }

    /**
     * Returns the VM's machine. After a boot or a restore it is running; for an incoming migration it waits for its
     * state. The stage fails with a {@link StateRefusedException} if a restore has failed but a boot may work.
     */
    public CompletionStage<RemoteMachine> start(PlacedVm vm, StartSource source) {
        if (source instanceof Restore restore) {
            return restore(vm, restore);
        }
        if (source.continuesGuest()) {
            return createWaiting(vm, source, Loading.COMPLETE);
        }
        return boot(vm, source);
    }

    private CompletionStage<RemoteMachine> boot(PlacedVm vm, StartSource source) {
        return starts.run(() -> {
            CompletionStage<RemoteMachine> booted =
                    admission.await(0).thenCompose(admitted -> createAndRun(vm, source));
            return booted.exceptionally(failure -> null)
                    .thenCompose(finished -> releaseBootFiles(vm.name()))
                    .thenCompose(released -> booted)
                    .exceptionallyCompose(failure -> blocking.run(() -> requests.stopHostDirectories(vm.name()))
                            .thenCompose(done -> CompletableFuture.failedFuture(failure)));
        });
    }

    /** Never fails, because the VM may already be running. */
    private CompletionStage<Void> releaseBootFiles(String vm) {
        if (!requests.bootFiles().needsRelease(vm)) {
            return CompletableFuture.completedStage(null);
        }
        return blocking.run(() -> requests.bootFiles().release(vm)).exceptionally(failure -> {
            LOG.warn("cannot delete the boot files of VM {}: {}", vm, Causes.text(failure));
            return null;
        });
    }

    private CompletionStage<RemoteMachine> startInWorker(PlacedVm vm, CreateMachine create) {
        return workers.start(
                create,
                MachineRequests.needsOwnWorker(create, vm.spec()),
                vm.permit().get());
    }

    private CompletionStage<RemoteMachine> createAndRun(PlacedVm vm, StartSource source) {
        if (vm.spec().hypervisor().has(Capability.HOST_KERNEL)) {
            return blocking.get(() -> requests.prepareContainer(vm, source, bootCache.isAutoRemoved(vm.spec())))
                    .thenCompose(plan -> startInWorker(vm, plan.machine())
                            .thenCompose(machine -> destroyOnFailure(machine, blocking.run(() -> requests.containers()
                                    .launch(plan)))));
        }
        if (vm.fillMemory() != null) {
            return createWaiting(vm, source, Loading.COMPLETE)
                    .thenCompose(machine -> destroyOnFailure(machine, machine.resume()));
        }
        return blocking.get(() -> requests.prepare(vm, source, Loading.COMPLETE))
                .thenCompose(create -> startInWorker(vm, create));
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

    private CompletionStage<Optional<RemoteMachine>> takeSpare(PlacedVm vm, Restore source) {
        ResolvedSpec spec = vm.spec();
        boolean eligible = source.isCachedBoot()
                && hypervisors.emulates(spec)
                && !spec.strict()
                && !requests.mergesPages() // A spare may be mergeable although this VM must not be.
                && spec.hostPorts().isEmpty()
                && bootCache.isAutoRemoved(vm.spec())
                && vm.permit().get() == null;
        return eligible ? spares.take(vm) : CompletableFuture.completedStage(Optional.empty());
    }

    /** A saved state is not given up only because lazy loading was unavailable or a page arrived late. */
    private CompletionStage<RemoteMachine> retryWithCompleteMemory(PlacedVm vm, Restore source, Throwable failure) {
        Throwable cause = Causes.of(failure);
        boolean mayHelp = cause instanceof LazyMemoryLoader.TooManyReadersException
                || (cause instanceof StateRefusedException && SavedMemories.isLazy(directories.of(vm.name())));
        if (!mayHelp) {
            return CompletableFuture.failedStage(failure);
        }
        // If lazy loading fails, the retry meets the same error and reports it.
        return memories.arrived(source.saved())
                .exceptionally(late -> null)
                .thenCompose(over -> resume(vm, source, Loading.COMPLETE));
    }

    /** Whatever is wrong with a cached boot, the VM can still boot. A state that the machine refused is evicted. */
    private Throwable cachedBootFailed(Restore source, Throwable failure) {
        if (Causes.of(failure) instanceof StateRefusedException) {
            bootCache.evict(source.name());
            return failure;
        }
        return new StateRefusedException(failure);
    }

    /** Creates a machine on the saved memory, loads the device state and runs it. */
    CompletionStage<RemoteMachine> resume(PlacedVm vm, Restore source, Loading loading) {
        return starts.run(() -> admission
                .await(0)
                .thenCompose(admitted -> createWaiting(vm, source, loading))
                .thenCompose(machine -> loadStateAndRun(machine, vm.spec(), source.saved())));
    }

    /** Destroys the machine if it cannot run. */
    private CompletionStage<RemoteMachine> loadStateAndRun(RemoteMachine machine, ResolvedSpec spec, SavedState saved) {
        return destroyOnFailure(
                machine,
                blocking.get(() -> memories.state(saved, spec.hypervisor()))
                        .thenCompose(state -> machine.restoreState(state).exceptionally(failure -> {
                            throw new StateRefusedException(failure);
                        }))
                        .thenCompose(done -> machine.resume()));
    }

    private static CompletionStage<RemoteMachine> destroyOnFailure(RemoteMachine machine, CompletionStage<?> step) {
        return step.thenApply(done -> machine).exceptionallyCompose(failure -> machine.destroy()
                .thenCompose(gone -> CompletableFuture.failedFuture(failure)));
    }

    private CompletionStage<RemoteMachine> createWaiting(PlacedVm vm, StartSource source, Loading loading) {
        return blocking.get(() -> requests.prepare(vm, source, loading))
                .thenCompose(create -> workers.create(
                        create,
                        MachineRequests.needsOwnWorker(create, vm.spec()),
                        vm.permit().get()))
                .thenCompose(machine -> fillMemory(vm, machine));
    }

    private static CompletionStage<RemoteMachine> fillMemory(PlacedVm vm, RemoteMachine machine) {
        if (vm.fillMemory() == null) {
            return CompletableFuture.completedStage(machine);
        }
        return destroyOnFailure(machine, vm.fillMemory().apply(machine))
                .exceptionallyCompose(failure -> CompletableFuture.failedStage(
                        Causes.of(failure) instanceof RejectedSaveException
                                ? new StateRefusedException(failure)
                                : failure));
    }

    /** Notes that a VM has left this host, which may cause a spare guest to be prepared. */
    public void vmRemoved(String vm) {
        spares.vmRemoved(vm);
    }

    public Admission admission() {
        return admission;
    }

    /** Completes when the host has memory for a sleeping VM. An encrypted host loads all of its memory at once. */
    public CompletionStage<Void> admitWake(ResolvedSpec vm) {
        return admission.await(
                DataLayout.isEncrypted(directories.root().getParent()) ? (long) vm.memoryMib() << 20 : 0);
    }

    /** Frees the memory of the spare guests. */
    public void dropSpares() {
        spares.dropAll();
    }

    /** Destroys the spare guests. VMs keep running. */
    @Override
    public void close() {
        spares.close();
    }
}
