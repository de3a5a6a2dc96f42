package dev.stardust.vm.host.service;

import dev.stardust.cluster.background.Background;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.service.BootPlanner.Keys;
import dev.stardust.vm.machine.BootCache;
import dev.stardust.vm.machine.BootKey;
import dev.stardust.vm.machine.HypervisorChoice;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Cached boots: snapshots of Linux guests that later VMs resume from instead of booting, on any host. A <i>kernel boot</i> is
 * saved before any disk is read, and fits every VM with the same kernel and machine. An <i>image boot</i> is saved with the
 * root mounted, and fits new VMs of one image. This is only an optimization: after any failure the VM boots normally.
 * This class decides what each start resumes or saves, and {@link BootSaver} takes the snapshots. Thread-safe.
 */
public final class CachedBoots {
    private static final Logger LOG = LoggerFactory.getLogger(CachedBoots.class);
    private static final Duration PATIENCE = Duration.ofMinutes(1);

    /**
     * A larger guest gets a copy of its kernel boot. Sharing would save little of its memory, and a private mapping has no
     * huge pages and makes snapshots and migrations more expensive.
     */
    private static final int MAX_SHARING_MIB = 1024;

    private final StateCache stateCache;
    private final BootCache cache;
    private final BootPlanner planner;
    private final boolean used;
    private final HypervisorChoice hypervisors;
    private final BooleanSupplier mergesPages;

    /** The current start of each VM, by name. */
    private final Map<String, Start> starts = new ConcurrentHashMap<>();

    /** The VMs whose next start must not use a cached boot. */
    private final Set<String> skipping = ConcurrentHashMap.newKeySet();

    /** The kernel boots that cannot be saved, because their kernel has a built-in disk driver. */
    private final Set<String> impossible = ConcurrentHashMap.newKeySet();

    /** One start of a VM. {@link BootSaver} records its progress here. */
    static final class Start {
        final Keys keys;
        final Set<String> saving = ConcurrentHashMap.newKeySet();

        /** Ends the wait for other VMs' boots. */
        final CompletableFuture<Void> impatient = new CompletableFuture<>();

        volatile VmRecord record;
        volatile BootPlanner.Plan plan;

        /** Null unless the VM resumes a cached boot. */
        volatile StartSource source;

        volatile CompletionStage<Void> kernelSaved = CompletableFuture.completedStage(null);

        /** Completes when the snapshot of the latest boot has released the VM's disks. */
        volatile CompletionStage<Void> released = CompletableFuture.completedStage(null);

        /** Whether the guest reads none of its volumes until its image boot is saved. */
        volatile boolean defersVolumes;

        Start(Keys keys) {
            this.keys = keys;
        }
    }

    /**
     * Opens the cluster's cached boots.
     *
     * @param used whether the VMs of this host use cached boots
     * @param mergesPages whether KSM is on
     */
    CachedBoots(StateCache stateCache, boolean used, HypervisorChoice hypervisors, BooleanSupplier mergesPages) {
        this.stateCache = stateCache;
        this.cache = new BootCache(stateCache);
        this.planner = new BootPlanner(key -> cache.find(key).map(SnapshotEntry::spec), PATIENCE);
        this.used = used;
        this.hypervisors = hypervisors;
        this.mergesPages = mergesPages;
    }

    BootCache cache() {
        return cache;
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
    public VmRecord begin(VmRecord cold, boolean fresh) throws IOException {
        boolean skips = skipping.remove(cold.name());
        gone(cold.name());
        Keys keys = Keys.NONE;
        if (used && !skips) {
            ResolvedSpec spec = cold.spec();
            boolean upgraded = stateCache.now().allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
            UnaryOperator<String> variant = upgraded ? UnaryOperator.identity() : BootKey::withoutOutputPort;
            String kernel =
                    sharesKernel(spec) ? variant.apply(BootKey.ofKernel(spec, hypervisors.machine(spec))) : null;
            boolean waits = kernel != null && !impossible.contains(kernel);
            // Only a guest that waits can be told to defer its volumes. A large one runs better on a copy of a kernel
            // boot.
            boolean fitsVolumes =
                    spec.extras().volumes().isEmpty() || (upgraded && waits && spec.memoryMib() <= MAX_SHARING_MIB);
            keys = new Keys(
                    fresh && fitsVolumes && BootCache.mayShareBoot(stateCache.now(), cold.name())
                            ? BootKey.of(spec, hypervisors).map(variant).orElse(null)
                            : null,
                    waits ? kernel : null);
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

    /** Returns the VM's current start, or null. */
    Start startOf(String vm) {
        return starts.get(vm);
    }

    /** Returns whether the VM was chosen to save the boot with that key. */
    boolean saves(String vm, String key) {
        return planner.saves(vm, key);
    }

    /** Lets the VMs continue that wait for this VM to save a boot. */
    void release(String vm, String key) {
        planner.release(vm, key);
    }

    /** Like {@link #release}, for a kernel boot that no VM can save. */
    void neverSave(String vm, String kernelKey) {
        impossible.add(kernelKey);
        release(vm, kernelKey);
    }
}
