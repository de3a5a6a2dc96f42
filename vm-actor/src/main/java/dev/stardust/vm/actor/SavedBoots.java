package dev.stardust.vm.actor;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.actor.BootPlanner.Keys;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.StartSource;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.start.BootCache;
import dev.stardust.vm.start.BootKey;
import dev.stardust.vm.start.HypervisorChoice;
import dev.stardust.vm.start.KernelCommandLine;
import dev.stardust.vm.start.MachineRequests;
import dev.stardust.vm.worker.RemoteMachine;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Cached boots: snapshots of Linux guests that later VMs resume from instead of booting, on any host. A <i>kernel boot</i> is
 * saved before any disk is read, and fits every VM with the same kernel and machine. An <i>image boot</i> is saved with the
 * root mounted, and fits new VMs of one image. This is only an optimization: after any failure the VM boots normally.
 * Thread-safe.
 */
public final class SavedBoots {
    private static final Logger LOG = LoggerFactory.getLogger(SavedBoots.class);
    private static final Duration PATIENCE = Duration.ofMinutes(1);

    /**
     * A larger guest gets a copy of its kernel boot. Sharing would save little of its memory, and a private mapping has no
     * huge pages and makes snapshots and migrations more expensive.
     */
    private static final int MAX_SHARING_MIB = 1024;

    private final Catalog catalog;
    private final BootCache cache;
    private final BootPlanner planner;
    private final boolean used;

    /** The current start of each VM, by name. */
    private final Map<String, Start> starts = new ConcurrentHashMap<>();

    /** The VMs whose next start must not use a cached boot. */
    private final Set<String> skipping = ConcurrentHashMap.newKeySet();

    /** The kernel boots that cannot be saved, because their kernel has a built-in disk driver. */
    private final Set<String> impossible = ConcurrentHashMap.newKeySet();

    private BaseSaver saver;
    private Function<String, Optional<RemoteMachine>> machines = vm -> Optional.empty();
    private volatile Consumer<HostActor.BackgroundRequest> queues = HostActor.BackgroundRequest::refuse;
    private volatile Function<ResolvedSpec, String> addresses = vm -> null;
    private volatile BooleanSupplier mergesPages = () -> false;

    private static final class Start {
        final Keys keys;
        final Set<String> saving = ConcurrentHashMap.newKeySet();

        /** Ends the wait for other VMs' boots. */
        final CompletableFuture<Void> impatient = new CompletableFuture<>();

        volatile VmRecord record;
        volatile BootPlanner.Plan plan;

        /** Null unless the VM resumes a cached boot. */
        volatile StartSource source;

        volatile CompletionStage<Void> kernelSaved = CompletableFuture.completedStage(null);

        Start(Keys keys) {
            this.keys = keys;
        }
    }

    /**
     * Opens the cluster's cached boots.
     *
     * @param used whether the VMs of this host use cached boots
     */
    public SavedBoots(Catalog catalog, boolean used) {
        this.catalog = catalog;
        this.cache = new BootCache(catalog);
        this.planner = new BootPlanner(key -> cache.find(key).map(SnapshotEntry::spec), PATIENCE);
        this.used = used;
    }

    BootCache cache() {
        return cache;
    }

    /**
     * Enables saving new cached boots.
     *
     * @param with takes the snapshots
     * @param found finds a VM's machine in the worker processes
     */
    public void keep(BaseSaver with, Function<String, Optional<RemoteMachine>> found) {
        saver = with;
        machines = found;
    }

    GuestAgents.BootListener listener() {
        return new GuestAgents.BootListener() {
            @Override
            public CompletionStage<Void> agentResponded(String vm) {
                return SavedBoots.this.agentResponded(vm);
            }

            @Override
            public CompletionStage<String> kernelBooted(ResolvedSpec vm, boolean beforeDisks) {
                return SavedBoots.this.kernelBooted(vm, beforeDisks);
            }
        };
    }

    /** Connects to the operation queues of the host's VMs. */
    void submitTo(Consumer<HostActor.BackgroundRequest> host) {
        queues = host;
    }

    /** Sets the lookup of the IP configuration of a VM's first interface, and of whether KSM is on. */
    void use(MachineRequests requests) {
        addresses = requests::firstAddress;
        mergesPages = requests::mergesPages;
    }

    /** Returns whether a VM that is about to boot gets a kernel boot. */
    public boolean sharesKernel(ResolvedSpec vm) {
        return used && BootKey.sharesKernel(vm);
    }

    /**
     * Returns the record to start the VM with, which resumes from a cached boot if one matches.
     *
     * @param fresh whether the VM's disks are still as its spec names them
     */
    public VmRecord begin(VmRecord cold, boolean fresh, HypervisorChoice hypervisors) throws IOException {
        boolean skips = skipping.remove(cold.name());
        gone(cold.name());
        Keys keys = Keys.NONE;
        if (used && !skips) {
            ResolvedSpec spec = cold.spec();
            String kernel = sharesKernel(spec) ? BootKey.ofKernel(spec, hypervisors.machine(spec)) : null;
            keys = new Keys(
                    fresh && BootCache.mayShareBoot(catalog.now(), cold.name())
                            ? BootKey.of(spec, hypervisors).orElse(null)
                            : null,
                    kernel == null || impossible.contains(kernel) ? null : kernel);
        }
        Start start = new Start(keys);
        starts.put(cold.name(), start);
        return plan(start, cold);
    }

    private VmRecord plan(Start start, VmRecord cold) {
        start.plan = planner.plan(cold.name(), start.keys);
        start.record = cold;
        if (start.plan instanceof BootPlanner.Resume boot) {
            LOG.info(
                    "VM {} resumes from a cached boot of its {}",
                    cold.name(),
                    boot.key().equals(start.keys.image()) ? "image" : "kernel");
            ResolvedSpec resumed = cold.spec().booted(boot.key(), boot.saved());
            start.source = StartSource.of(resumed);
            boolean copies =
                    start.source.mountsDisks() && resumed.memoryMib() > MAX_SHARING_MIB && !mergesPages.getAsBoolean();
            start.record = cold.withSpec(copies ? cold.spec().on(resumed.hypervisor()) : resumed);
        }
        return start.record;
    }

    /** Completes with the record to start the VM with, after the boot of an equal VM if {@link #begin} has found one. */
    CompletionStage<VmRecord> afterEqualBoots(VmRecord vm) {
        Start start = starts.get(vm.name());
        if (start == null || !(start.plan instanceof BootPlanner.Await wait)) {
            return CompletableFuture.completedStage(vm);
        }
        LOG.info("VM {} waits for the boot of an equal VM", vm.name());
        return start.impatient
                .completeOnTimeout(null, PATIENCE.toMillis(), TimeUnit.MILLISECONDS)
                .acceptEither(wait.boot().thenRun(() -> {}), over -> {})
                .thenComposeAsync(
                        over -> starts.get(vm.name()) == start
                                ? afterEqualBoots(plan(start, vm))
                                : CompletableFuture.completedStage(vm),
                        Background.shared().executor("cached-boot"));
    }

    /** Lets a VM that waits for the boot of an equal one continue at once. */
    void stopWaiting(String vm) {
        Start start = starts.get(vm);
        if (start != null) {
            start.impatient.complete(null);
        }
    }

    /** Returns where the machine of a record from {@link #begin} gets its state. */
    StartSource sourceOf(VmRecord vm) {
        Start start = starts.get(vm.name());
        return start == null || start.source == null ? StartSource.of(vm.spec()) : start.source;
    }

    /** Makes the VM's next start a cold boot. */
    void skipNext(String vm) {
        skipping.add(vm);
    }

    /** Returns whether the guest must wait before it reads a disk, so as to be saved. */
    public boolean savesKernel(String vm) {
        Start start = starts.get(vm);
        return start != null && planner.saves(vm, start.keys.kernel());
    }

    /** Notes a VM that has arrived, or has kept running while its node was down. */
    public void adopt(ResolvedSpec vm) {
        if (vm.isBooted() && !StartSource.of(vm).mountsDisks()) {
            planner.runsFrom(vm.name(), vm.memory());
        }
    }

    /** Forgets a VM that no longer runs on this host. */
    public void gone(String vm) {
        Start start = starts.remove(vm);
        planner.forget(vm, start == null ? Keys.NONE : start.keys);
    }

    /**
     * Caches the kernel boot, if needed, when a guest waits for its options. Completes with those options.
     *
     * @param beforeDisks whether the guest has not read any disk
     */
    CompletionStage<String> kernelBooted(ResolvedSpec vm, boolean beforeDisks) {
        Start start = starts.get(vm.name());
        CompletableFuture<Void> resumed = new CompletableFuture<>();
        if (start != null && savesKernel(vm.name()) && beforeDisks) {
            ResolvedSpec spec = start.record.spec();
            ResolvedSpec withoutDisks =
                    spec.withSystem(List.of(), spec.linux(), null).withVolumes(List.of());
            start.kernelSaved = save(start, start.keys.kernel(), withoutDisks, resumed)
                    .thenCompose(saved ->
                            saver == null ? CompletableFuture.completedStage(null) : saver.finished(vm.name()));
        } else {
            if (start != null && savesKernel(vm.name())) {
                impossible.add(start.keys.kernel());
                planner.release(vm.name(), start.keys.kernel());
            }
            resumed.complete(null);
        }
        return resumed.thenApply(running -> KernelCommandLine.agentOptions(vm, addresses.apply(vm)));
    }

    /** Caches the image boot, if needed, when the root is mounted. Completes when the guest may be set up. */
    CompletionStage<Void> agentResponded(String vm) {
        Start start = starts.get(vm);
        if (start != null && start.saving.isEmpty()) {
            planner.release(vm, start.keys.kernel()); // The user's kernel arguments may have skipped the wait.
        }
        if (start == null || !planner.saves(vm, start.keys.image())) {
            return CompletableFuture.completedFuture(null);
        }
        CompletableFuture<Void> resumed = new CompletableFuture<>();
        // A VM has one snapshot at a time.
        start.kernelSaved.whenComplete(
                (done, failure) -> save(start, start.keys.image(), start.record.spec(), resumed));
        return resumed;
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
        Optional<RemoteMachine> machine =
                saver == null || cache.find(key).isPresent() ? Optional.empty() : machines.apply(vm);
        CompletionStage<Void> added = machine.isEmpty()
                ? CompletableFuture.completedStage(null)
                : catalog.holding(() -> snapshot(start.record.withSpec(spec), machine.get(), resumed)
                                .thenCompose(saved -> add(key, saved)))
                        // The waiting VMs read this node's copy of the cluster state.
                        .thenCompose(committed -> catalog.current())
                        .thenAccept(visible -> {});
        return added.handle((done, failure) -> {
            resumed.complete(null);
            planner.release(vm, key);
            if (failure != null) {
                LOG.info("cannot cache the boot of VM {}: {}", vm, Causes.text(failure));
            }
            return null;
        });
    }

    private CompletionStage<BaseSaver.Saved> snapshot(
            VmRecord vm, RemoteMachine machine, CompletableFuture<Void> resumed) {
        CompletableFuture<BaseSaver.Saved> saved = new CompletableFuture<>();
        BaseSaver.Moment hooks = BaseSaver.Moment.now(() -> resumed.complete(null));
        queues.accept(new HostActor.SaveBoot(
                vm.name(),
                missing -> saved.complete(BaseSaver.Saved.failed(missing.message())),
                machine,
                () -> saver.save(vm, machine, hooks, Keeping.WHOLE),
                saved::complete));
        return saved;
    }

    private CompletionStage<Void> add(String key, BaseSaver.Saved saved) {
        return saved.error().isEmpty()
                ? cache.add(key, saved.spec(), saved.storedBytes(), saved.pausedUs())
                : CompletableFuture.failedFuture(new IllegalStateException(saved.error()));
    }
}
