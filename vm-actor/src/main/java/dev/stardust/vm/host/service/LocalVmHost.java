package dev.stardust.vm.host.service;

import dev.stardust.chunk.ring.RingTier;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.vm.host.GuestNetwork;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmRecords;
import dev.stardust.vm.machine.PlacedVm;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements {@link VmHost} on the node's data directory. It keeps the VM records, and runs the {@link VmHook}s for
 * everything that concerns a feature.
 *
 * <p>{@code records/NAME} holds the node's record of a VM, out of the worker's reach. {@code vms/NAME} holds the files
 * that the worker uses: kernel, extent maps, disk writes and serial log. {@code bases/ID.mem} is the RAM that clones
 * share, and {@code volumes/NAME} is a named volume.
 */
public final class LocalVmHost implements VmHost, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LocalVmHost.class);

    private final HostServices services;
    private final VmHooks hooks;
    private final VmRecords records;
    private final BlockingTasks blocking;

    /**
     * @param lazy null if saved memory is always fetched completely
     * @param cachesBoots whether the VMs of this host use cached boots
     * @param features creates the hooks; it must not use the services, which are still being set up
     */
    public LocalVmHost(
            Path data,
            RingTier chunks,
            VmDisks disks,
            LazyMemories lazy,
            Workers workers,
            HostNetwork network,
            Hypervisors hypervisors,
            StateCache stateCache,
            boolean cachesBoots,
            Executor blocking,
            Function<HostServices, List<VmHook>> features) {
        services = new HostServices(
                data, chunks, disks, lazy, workers, network, hypervisors, stateCache, cachesBoots, blocking, features);
        hooks = services.hooks;
        records = services.records;
        this.blocking = services.blocking;
    }

    /** Sets the VM policy and enables volume replication. */
    public void lookedAfterBy(PolicySource rules, Replicas copies) {
        services.lookedAfterBy(rules, copies);
    }

    @Override
    public PolicySource policies() {
        return services.policies;
    }

    @Override
    public CompletionStage<Void> save(VmRecord record) {
        if (record.state().rests()) {
            // The start may have failed, or the guest may have exited while the node was down.
            hooks.stop(record.name());
        }
        return blocking.run(() -> {
            Files.createDirectories(directory(record.name()));
            hooks.release(record, () -> records.save(record));
        });
    }

    @Override
    public CompletionStage<Void> markStarted(String vm) {
        return blocking.run(() -> records.markStarted(vm));
    }

    @Override
    public CompletionStage<Optional<VmRecord>> find(String vm) {
        return blocking.get(() -> records.find(vm));
    }

    /** Returns the records of all VMs, by name. An unreadable record is logged and skipped. */
    public CompletionStage<Map<String, VmRecord>> records() {
        return blocking.get(records::all);
    }

    /** Returns the VMs that a migration has created on this host, and whose start here is not on record. */
    public CompletionStage<Set<String>> unconfirmedArrivals() {
        return blocking.get(records::unconfirmedArrivals);
    }

    @Override
    public CompletionStage<VmRecord> begin(VmRecord record, boolean fresh) {
        return services.history
                .decided(record.spec())
                .thenCompose(decided -> policies().learn(record, fresh))
                .thenCompose(known -> policies().newerSpec(record))
                .thenCompose(newer -> blocking.get(() -> newer.isEmpty()
                        ? hooks.configure(record, null, fresh)
                        : hooks.configure(record.withSpec(newer.get().onDisksOf(record.spec())), record.spec(), fresh)))
                .thenCompose(services.boots::afterEqualBoots);
    }

    @Override
    public void skipCachedBoot(String vm) {
        services.boots.skipNext(vm);
    }

    @Override
    public void stopAwaitingBoot(String vm) {
        services.boots.stopWaiting(vm);
    }

    @Override
    public CompletionStage<RemoteMachine> boot(VmRecord record) {
        return start(record, services.boots.sourceOf(record));
    }

    @Override
    public CompletionStage<Void> stopMachine(ResolvedSpec spec, RemoteMachine machine) {
        return drivers().of(spec).stop(machine);
    }

    @Override
    public CompletionStage<RemoteMachine> incoming(VmRecord record, String tag) {
        return start(record, StartSource.incoming(record.spec(), tag));
    }

    @Override
    public void expect(VmRecord record, boolean postCopy) {
        BlockingTasks ahead = new BlockingTasks(Background.shared().executor("expect-" + record.name()));
        // The creation of the machine repeats these steps, and reports their errors.
        var unused =
                drivers().admission().await(0).thenCompose(admitted -> ahead.run(() -> hooks.expect(record, postCopy)));
    }

    public CompletionStage<RemoteMachine> start(VmRecord record, StartSource source) {
        return hooks.start(
                new VmHook.Start(record, source, null),
                start -> drivers().of(start.vm().spec()).start(placed(start.vm(), start.fillMemory()), start.source()));
    }

    @Override
    public CompletionStage<Optional<String>> saveMemory(String vm) {
        return hooks.stop(vm);
    }

    @Override
    public CompletionStage<Void> discardSleep(String vm) {
        return blocking.run(() -> services.discardSleep(vm));
    }

    @Override
    public String hypervisor(ResolvedSpec spec) {
        return services.hypervisors.describe(spec);
    }

    @Override
    public CompletionStage<Optional<String>> panic(String vm) {
        return blocking.get(() -> services.requests.panic(vm));
    }

    @Override
    public CompletionStage<Long> networkMemory(String vm) {
        return blocking.get(() -> services.networkMemory(vm));
    }

    @Override
    public CompletionStage<Long> layerBytes(String vm) {
        return blocking.get(() -> services.layerBytes(vm));
    }

    @Override
    public ResolvedSpec made(ResolvedSpec spec) {
        return services.cpus.current(networked(spec)).on(services.hypervisors.choose(spec));
    }

    @Override
    public String cpuFeatures(ResolvedSpec spec) {
        return services.cpus.current(spec).cpus().features();
    }

    @Override
    public ResolvedSpec networked(ResolvedSpec spec) {
        return services.networked(spec);
    }

    @Override
    public GuestNetwork network(String vm) {
        return services.network(vm);
    }

    @Override
    public String remark(String vm) {
        return hooks.warning(vm);
    }

    @Override
    public CompletionStage<Void> unmake(String vm, boolean itsNetworks, boolean itsDisks) {
        return blocking.run(() -> services.tearDown(vm, itsNetworks, itsDisks));
    }

    @Override
    public CompletionStage<Void> refill(ResolvedSpec spec) {
        return blocking.run(() -> hooks.reset(spec));
    }

    @Override
    public CompletionStage<Void> delete(String vm) {
        return services.delete(vm);
    }

    @Override
    public CompletionStage<Void> clearNamesake(String vm) {
        return blocking.run(() -> {
            Path data = services.data;
            if (machine(vm).isEmpty()
                    && Stream.of(DataLayout.vms(data), DataLayout.records(data), DataLayout.memories(data))
                            .anyMatch(root -> Files.exists(root.resolve(vm)))) {
                LOG.info("removing leftover files of an earlier VM named {}", vm);
                services.deleteNow(vm);
            }
        });
    }

    @Override
    public CompletionStage<Void> deleteVolume(String volume) {
        return blocking.run(() -> services.deleteVolume(volume));
    }

    /**
     * Removes the directories of VMs that have no record, which remain if the node is killed while it deletes a VM.
     * Blocks. Call it once, before any other use of this host's VMs.
     *
     * @param running the VMs that workers hold, whose directories are kept
     */
    public void removeLeftovers(Set<String> running) throws IOException {
        new VmAdoption(services).removeLeftovers(running);
    }

    /**
     * Takes over the VMs that kept running while the node was down. Blocks.
     *
     * @param running the names of those VMs
     */
    public void resume(Set<String> running) throws IOException {
        new VmAdoption(services).resume(running);
    }

    /** Completes the operations that a node restart has interrupted, for the VMs that are still assigned here. */
    public CompletionStage<Void> recoverMoves(Predicate<VmRecord> assigned) {
        return blocking.run(() -> new VmAdoption(services).recoverOperations(assigned));
    }

    public Drivers drivers() {
        return services.drivers;
    }

    /** Destroys the spare guests. VMs keep running. */
    @Override
    public void close() {
        services.close();
    }

    public HostServices services() {
        return services;
    }

    public VmHooks hooks() {
        return hooks;
    }

    public PlacedVm placed(VmRecord record, Function<RemoteMachine, CompletionStage<?>> fillMemory) {
        return services.placed(record, fillMemory);
    }

    public Optional<RemoteMachine> machine(String vm) {
        return services.workers.machine(vm);
    }

    public VmRecords recordFiles() {
        return records;
    }

    public BlockingTasks blocking() {
        return blocking;
    }

    public Path directory(String vm) {
        return services.directory(vm);
    }
}
