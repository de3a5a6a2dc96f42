package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.start.BootCache;
import dev.stardust.vm.worker.RemoteMachine;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Cached boots: snapshots of Linux guests, taken when the guest agent first responds and before any VM-specific setup.
 * A later VM with the same configuration resumes from the snapshot instead of booting, on any host. This is only an
 * optimization: after any failure the VM boots normally. Thread-safe.
 */
public final class SavedBoots {
    private static final Logger LOG = LoggerFactory.getLogger(SavedBoots.class);

    private final Catalog catalog;
    private final BootCache cache;
    private final boolean used;

    /** The VMs whose boot is to be cached, by name. */
    private final Map<String, Booting> booting = new ConcurrentHashMap<>();

    private BaseSaver saver;
    private Function<String, Optional<RemoteMachine>> machines = vm -> Optional.empty();

    private volatile Consumer<HostActor.BackgroundRequest> queues = HostActor.BackgroundRequest::refuse;

    private record Booting(String key, VmRecord record) {}

    /**
     * Opens the cluster's cached boots.
     *
     * @param used whether the VMs of this host use cached boots
     */
    public SavedBoots(Catalog catalog, boolean used) {
        this.catalog = catalog;
        this.cache = new BootCache(catalog);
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

    /** Connects to the operation queues of the host's VMs. */
    void submitTo(Consumer<HostActor.BackgroundRequest> host) {
        queues = host;
    }

    /**
     * Returns the record to start the VM with, which resumes from a cached boot if one matches.
     *
     * <p>Internal: not part of the supported API.
     *
     * @param like the VM's boot key; empty if its boot cannot be shared
     */
    public VmRecord begin(Optional<String> like, VmRecord cold) {
        Optional<String> key = like.filter(known -> used && BootCache.mayShareBoot(catalog.now(), cold.name()));
        booting.remove(cold.name()); // Drop any entry from an earlier start.
        Optional<SnapshotEntry> known = key.flatMap(cache::find);
        if (known.isPresent()) {
            LOG.info("VM {} resumes from a cached boot", cold.name());
            return cold.withSpec(cold.spec().booted(key.get(), known.get().spec()));
        }
        key.ifPresent(first -> booting.put(cold.name(), new Booting(first, cold)));
        return cold;
    }

    /**
     * Forgets a VM that has left this host, so that a new VM with its name is not mistaken for it.
     *
     * <p>Internal: not part of the supported API.
     */
    public void gone(String vm) {
        booting.remove(vm);
    }

    /** Caches the boot, if needed, when a guest agent first responds. Completes when the guest may be set up. */
    CompletionStage<Void> agentResponded(String vm) {
        Booting first = booting.remove(vm);
        Optional<RemoteMachine> machine = first == null || saver == null ? Optional.empty() : machines.apply(vm);
        if (machine.isEmpty() || cache.find(first.key()).isPresent()) {
            return CompletableFuture.completedFuture(null);
        }
        CompletableFuture<Void> goesOn = new CompletableFuture<>();
        catalog.holding(() -> save(first.record(), machine.get(), goesOn).thenCompose(saved -> add(first.key(), saved)))
                .whenComplete((done, failure) -> {
                    goesOn.complete(null);
                    if (failure != null) {
                        LOG.info("cannot cache the boot of VM {}: {}", vm, Causes.text(failure));
                    }
                });
        return goesOn;
    }

    private CompletionStage<BaseSaver.Saved> save(VmRecord vm, RemoteMachine machine, CompletableFuture<Void> resumed) {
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
