package dev.stardust.vm.host.service;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.service.CachedBoots.Start;
import dev.stardust.vm.machine.KernelCommandLine;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Takes the snapshots that become cached boots, when a booting guest reaches a point that {@link CachedBoots} wants saved.
 * Thread-safe.
 */
public final class BootSaver implements GuestAgents.BootListener {
    private static final Logger LOG = LoggerFactory.getLogger(BootSaver.class);

    private final StateCache stateCache;
    private final HostServices host;
    private final CachedBoots boots;
    private final VmSaver saver;

    /** @param saver takes the snapshots */
    public BootSaver(StateCache stateCache, HostServices host, VmSaver saver) {
        this.stateCache = stateCache;
        this.host = host;
        this.boots = host.boots();
        this.saver = saver;
    }

    /**
     * Caches the kernel boot, if needed, when a guest waits for its options. Completes with those options.
     *
     * @param beforeDisks whether the guest has not read any disk
     */
    @Override
    public CompletionStage<String> kernelBooted(ResolvedSpec vm, boolean beforeDisks) {
        Start start = boots.startOf(vm.name());
        CompletableFuture<Void> resumed = new CompletableFuture<>();
        if (start != null && boots.savesKernel(vm.name()) && beforeDisks) {
            ResolvedSpec spec = start.record.spec();
            ResolvedSpec withoutDisks =
                    spec.withSystem(List.of(), spec.linux(), null).withVolumes(List.of());
            start.kernelSaved =
                    save(start, start.keys.kernel(), withoutDisks, resumed).thenCompose(saved -> start.released);
        } else {
            if (start != null && boots.savesKernel(vm.name())) {
                boots.neverSave(vm.name(), start.keys.kernel());
            }
            resumed.complete(null);
        }
        boolean defers = start != null
                && beforeDisks
                && !vm.extras().volumes().isEmpty()
                && boots.saves(vm.name(), start.keys.image());
        if (defers) {
            start.defersVolumes = true;
        }
        return resumed.thenApply(
                running -> KernelCommandLine.agentOptions(vm, host.requests().firstAddress(vm))
                        + (defers ? KernelCommandLine.deferringVolumes(vm) : ""));
    }

    /** Caches the image boot, if needed, when the root is mounted. Completes when the guest may be set up. */
    @Override
    public CompletionStage<Void> agentResponded(String vm) {
        Start start = boots.startOf(vm);
        if (start != null && start.saving.isEmpty()) {
            boots.release(vm, start.keys.kernel()); // The user's kernel arguments may have skipped the wait.
        }
        if (start == null || !boots.saves(vm, start.keys.image())) {
            return CompletableFuture.completedFuture(null);
        }
        ResolvedSpec spec = start.record.spec();
        if (!spec.extras().volumes().isEmpty() && !start.defersVolumes) {
            // The guest's memory may hold data of its volumes, which other VMs must not get.
            boots.release(vm, start.keys.image());
            return CompletableFuture.completedFuture(null);
        }
        CompletableFuture<Void> resumed = new CompletableFuture<>();
        // A VM has one snapshot at a time.
        start.kernelSaved.whenComplete(
                (done, failure) -> save(start, start.keys.image(), spec.withVolumes(List.of()), resumed)
                        .thenRun(() -> reportToDriver(start.record, start.keys.image())));
        return resumed;
    }

    private void reportToDriver(VmRecord vm, String key) {
        boots.cache()
                .find(key)
                .map(boot -> vm.withSpec(vm.spec().booted(key, boot.spec())))
                .ifPresent(next -> host.drivers().of(next.spec()).cachedBootSaved(host.placed(next, null)));
    }

    /**
     * Saves a boot at most once, because the guest is unique afterwards. Never fails.
     *
     * @param resumed completed when the guest runs again
     */
    private CompletionStage<Void> save(Start start, String key, ResolvedSpec spec, CompletableFuture<Void> resumed) {
        String vm = spec.name();
        if (!start.saving.add(key)) {
            return start.kernelSaved.whenComplete((done, failure) -> resumed.complete(null));
        }
        Optional<RemoteMachine> machine = boots.cache().find(key).isPresent()
                ? Optional.empty()
                : host.workers().machine(vm);
        CompletionStage<Void> added = machine.isEmpty()
                ? CompletableFuture.completedStage(null)
                : stateCache
                        .holding(() -> snapshot(start, start.record.withSpec(spec), machine.get(), resumed)
                                .thenCompose(saved -> add(key, saved)))
                        // The waiting VMs read this node's copy of the cluster state.
                        .thenCompose(committed -> stateCache.current())
                        .thenAccept(visible -> {});
        return added.handle((done, failure) -> {
            resumed.complete(null);
            boots.release(vm, key);
            if (failure != null) {
                LOG.info("cannot cache the boot of VM {}: {}", vm, Causes.text(failure));
            }
            return null;
        });
    }

    private CompletionStage<VmSaver.Saved> snapshot(
            Start start, VmRecord vm, RemoteMachine machine, CompletableFuture<Void> resumed) {
        CompletableFuture<VmSaver.Saved> saved = new CompletableFuture<>();
        VmSaver.Moment hooks = VmSaver.Moment.now(() -> resumed.complete(null));
        host.submit(new HostActor.SaveBoot(
                vm.name(),
                missing -> saved.complete(VmSaver.Saved.failed(missing.message())),
                machine,
                // Any later, the snapshot in progress may be a base, which waits for the guest's command.
                () -> saver.save(vm, machine, hooks, SnapshotOptions.WHOLE)
                        .whenComplete((done, failure) -> start.released = saver.finished(vm.name())),
                saved::complete));
        return saved;
    }

    private CompletionStage<Void> add(String key, VmSaver.Saved saved) {
        return saved.error().isEmpty()
                ? boots.cache().add(key, saved.spec(), saved.storedBytes(), saved.pausedUs())
                : CompletableFuture.failedFuture(new IllegalStateException(saved.error()));
    }
}
