package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.worker.RemoteMachine;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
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

    /** Beyond this number, the oldest cached boots are evicted. */
    private static final int MAX_ENTRIES = 64;

    private final Catalog catalog;
    private final boolean used;

    /** The VMs whose boot is to be cached, by name. */
    private final Map<String, Booting> booting = new ConcurrentHashMap<>();

    private BaseSaver saver;
    private Function<String, Optional<RemoteMachine>> machines = vm -> Optional.empty();

    private record Booting(String key, VmRecord record) {}

    /**
     * Opens the cluster's cached boots.
     *
     * @param used whether the VMs of this host use cached boots
     */
    public SavedBoots(Catalog catalog, boolean used) {
        this.catalog = catalog;
        this.used = used;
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

    /**
     * Returns the record to start the VM with, which resumes from a cached boot if one matches.
     *
     * @param like the VM's boot key; empty if its boot cannot be shared
     */
    VmRecord begin(Optional<String> like, VmRecord cold) {
        Optional<String> key = like.filter(known -> used && mayShareBoot(catalog.now(), cold.name()));
        booting.remove(cold.name()); // Drop any entry from an earlier start.
        Optional<SnapshotEntry> known = key.flatMap(this::known);
        if (known.isPresent()) {
            LOG.info("VM {} resumes from a cached boot", cold.name());
            return cold.withSpec(cold.spec().booted(key.get(), known.get().spec()));
        }
        key.ifPresent(first -> booting.put(cold.name(), new Booting(first, cold)));
        return cold;
    }

    /** A guest that resumes a cached boot gets a new machine id and host keys. A moved or restored VM must keep those on its disks. */
    static boolean mayShareBoot(Picture picture, String vm) {
        return picture.find(Kind.VMS, vm).filter(entry -> entry.first() != null).isEmpty();
    }

    private Optional<SnapshotEntry> known(String key) {
        try {
            Picture picture = catalog.now();
            return picture.keepsMemory().isPresent() ? Optional.empty() : picture.find(Kind.BOOTS, key);
        } catch (RuntimeException e) {
            LOG.info("cannot look up cached boots: {}", Causes.text(e));
            return Optional.empty();
        }
    }

    /** Returns whether the VM is removed when it exits (--rm). */
    boolean isAutoRemoved(String vm) {
        return catalog.now()
                .find(Kind.VMS, vm)
                .filter(entry -> entry.passing() != null)
                .isPresent();
    }

    /** Forgets a VM that has left this host, so that a new VM with its name is not mistaken for it. */
    void gone(String vm) {
        booting.remove(vm);
    }

    /** Deletes a cached boot that a VM failed to resume from, so that other VMs do not try it. */
    void forget(ResolvedSpec begun) {
        var unused = catalog.change(
                "deleting a cached boot",
                picture -> new Change<>(List.of(), List.of(Kind.BOOTS.delete(begun.bootKey())), null));
    }

    /** Caches the boot, if needed, when a guest agent first responds. Completes when the guest may be set up. */
    CompletionStage<Void> agentResponded(String vm) {
        Booting first = booting.remove(vm);
        Optional<RemoteMachine> machine = first == null || saver == null ? Optional.empty() : machines.apply(vm);
        // A snapshot that is already in progress may be waiting for the setup that follows this call.
        if (machine.isEmpty() || known(first.key()).isPresent() || saver.isBusy(vm)) {
            return CompletableFuture.completedFuture(null);
        }
        CompletableFuture<Void> goesOn = new CompletableFuture<>();
        catalog.holding(() -> saver.save(
                                first.record(),
                                machine.get(),
                                BaseSaver.Moment.now(() -> goesOn.complete(null)),
                                Keeping.WHOLE)
                        .thenCompose(saved -> enter(first.key(), saved)))
                .whenComplete((done, failure) -> {
                    goesOn.complete(null);
                    if (failure != null) {
                        LOG.info("cannot cache the boot of VM {}: {}", vm, Causes.text(failure));
                    }
                });
        return goesOn;
    }

    private CompletionStage<Void> enter(String key, BaseSaver.Saved saved) {
        if (!saved.error().isEmpty()) {
            return CompletableFuture.failedFuture(new IllegalStateException(saved.error()));
        }
        // A cached boot keeps only the part of the spec that its VMs share.
        ResolvedSpec shared = saved.spec().bootAlone();
        SnapshotEntry entry =
                new SnapshotEntry(shared, Instant.now().toString(), null, null, saved.storedBytes(), saved.pausedUs());
        return catalog.change("saving a cached boot", picture -> {
            List<Op> then = new ArrayList<>(List.of(Kind.BOOTS.put(key, entry)));
            Map<String, SnapshotEntry> all = picture.all(Kind.BOOTS);
            all.entrySet().stream()
                    .sorted(Comparator.comparing(boot -> boot.getValue().made()))
                    .limit(Math.max(0, all.size() + 1 - MAX_ENTRIES))
                    .forEach(old -> then.add(Kind.BOOTS.delete(old.getKey())));
            return new Change<>(List.of(picture.unchanged(Kind.BOOTS, key)), then, null);
        });
    }
}
