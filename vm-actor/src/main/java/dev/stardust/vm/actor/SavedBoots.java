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
 * Linux guests as they were when their agent first answered, with nothing of their VMs' own done yet. Whoever starts the same goes on
 * from there, on any host. It only makes starts faster: whatever goes wrong here, VMs boot. For any thread.
 */
public final class SavedBoots {
    private static final Logger LOG = LoggerFactory.getLogger(SavedBoots.class);

    /** The oldest give way. */
    private static final int MOST = 64;

    private final Catalog catalog;
    private final boolean used;

    /** Those that are about to boot, by VM. */
    private final Map<String, Booting> booting = new ConcurrentHashMap<>();

    private BaseSaver saver;
    private Function<String, Optional<RemoteMachine>> machines = vm -> Optional.empty();

    private record Booting(String key, VmRecord record) {}

    /**
     * Those that the cluster has.
     *
     * @param used whether VMs of this host go on from there
     */
    public SavedBoots(Catalog catalog, boolean used) {
        this.catalog = catalog;
        this.used = used;
    }

    /**
     * From now on first starts are kept.
     *
     * @param with keeps them
     * @param found finds a machine in the workers
     */
    public void keep(BaseSaver with, Function<String, Optional<RemoteMachine>> found) {
        saver = with;
        machines = found;
    }

    /**
     * The VM as it is to start: from where another like it came to, if one did.
     *
     * @param like tells which are; empty if none is
     */
    VmRecord begin(Optional<String> like, VmRecord cold) {
        Optional<String> key = like.filter(known -> used && mayShareBoot(catalog.now(), cold.name()));
        booting.remove(cold.name()); // Whatever was to come of its starts before.
        Optional<SnapshotEntry> known = key.flatMap(this::known);
        if (known.isPresent()) {
            LOG.info("VM {} is spared its boot", cold.name());
            return cold.madeOf(cold.spec().booted(key.get(), known.get().spec()));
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
            LOG.info("no boot is spared: {}", Causes.text(e));
            return Optional.empty();
        }
    }

    /** Whether a VM is removed as soon as it ends. */
    boolean passes(String vm) {
        return catalog.now()
                .find(Kind.VMS, vm)
                .filter(entry -> entry.passing() != null)
                .isPresent();
    }

    /** A VM is gone from this host: another of its name is another. */
    void gone(String vm) {
        booting.remove(vm);
    }

    /** A VM could not go on from there: others need not try. */
    void forget(ResolvedSpec begun) {
        var unused = catalog.change(
                "forgetting a boot",
                picture -> new Change<>(List.of(), List.of(Kind.BOOTS.delete(begun.bootKey())), null));
    }

    /** The agent in a guest answers for the first time. Ends when the guest may be told what to do. */
    CompletionStage<Void> ready(String vm) {
        Booting first = booting.remove(vm);
        Optional<RemoteMachine> machine = first == null || saver == null ? Optional.empty() : machines.apply(vm);
        // Who keeps it already waits for what comes after this.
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
                        LOG.info("the boot of VM {} is not kept: {}", vm, Causes.text(failure));
                    }
                });
        return goesOn;
    }

    private CompletionStage<Void> enter(String key, BaseSaver.Saved saved) {
        if (!saved.error().isEmpty()) {
            return CompletableFuture.failedFuture(new IllegalStateException(saved.error()));
        }
        // What it is made of is each VM's own: a boot has what all of them share.
        ResolvedSpec shared = saved.spec().bootAlone();
        SnapshotEntry entry =
                new SnapshotEntry(shared, Instant.now().toString(), null, null, saved.storedBytes(), saved.pausedUs());
        return catalog.change("keeping a boot", picture -> {
            List<Op> then = new ArrayList<>(List.of(Kind.BOOTS.put(key, entry)));
            Map<String, SnapshotEntry> all = picture.all(Kind.BOOTS);
            all.entrySet().stream()
                    .sorted(Comparator.comparing(boot -> boot.getValue().made()))
                    .limit(Math.max(0, all.size() + 1 - MOST))
                    .forEach(old -> then.add(Kind.BOOTS.delete(old.getKey())));
            return new Change<>(List.of(picture.unchanged(Kind.BOOTS, key)), then, null);
        });
    }
}
