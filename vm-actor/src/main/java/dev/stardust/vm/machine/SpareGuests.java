package dev.stardust.vm.machine;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SavedState;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A pool of pre-warmed, paused guests that speeds up {@code run --rm} under emulation. A new QEMU process spends most
 * of a second translating the code that Linux runs for its first command. So when such a VM is removed, a spare guest
 * resumes from the same cached boot, runs a dummy command and pauses. The next matching VM takes over its machine and
 * its directory. After any failure the VM starts normally. Thread-safe.
 *
 * @param <M> the machine type
 */
public final class SpareGuests<M> implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SpareGuests.class);

    /** The name prefix of spare guests. */
    static final String PREFIX = "spare-";

    /** Kept small, because the scheduler does not account for the memory of spare guests. */
    private static final int MAX_SPARES = 2;

    private static final long MAX_IDLE_MIN = 10;
    private static final long END_MS = 5_000;

    /** The operations on the machines of spare guests. */
    public interface Machines<M> {
        /** Creates a machine, warms it up and pauses it. */
        CompletionStage<M> prepare(ResolvedSpec spare, String workerGroup);

        /** Resumes the machine as that VM. */
        CompletionStage<M> handOver(String spare, M machine, PlacedVm vm);

        /** Undoes a failed handover to a VM. */
        CompletionStage<Void> undoHandOver(String vm);

        /** Destroys a spare guest, even a partly created one. */
        CompletionStage<Void> destroy(String spare);
    }

    private final Machines<M> machines;
    private final Executor afterLife;

    // Guarded by this.
    private final Map<Key, Spare<M>> waiting = new LinkedHashMap<>();
    private final Map<String, PlacedVm> served = new HashMap<>();
    private boolean closed;

    /** VMs with equal keys have interchangeable machines. The cached boot determines most of the key. */
    private record Key(
            Optional<SavedState> saved,
            List<ResolvedSpec.Disk> disks,
            List<ResolvedSpec.Nic> networks,
            String workerGroup) {
        static Key of(PlacedVm vm) {
            return new Key(
                    SavedState.of(vm.spec()), vm.spec().disks(), vm.spec().networks(), vm.workerGroup());
        }
    }

    private record Spare<M>(String name, CompletableFuture<M> machine) {}

    public SpareGuests(Machines<M> machines) {
        this(machines, Background.shared().delayed("spare-guests", TimeUnit.MINUTES.toMillis(MAX_IDLE_MIN)));
    }

    /** @param afterLife runs a task when a spare guest's idle time has expired */
    SpareGuests(Machines<M> machines, Executor afterLife) {
        this.machines = machines;
        this.afterLife = afterLife;
    }

    /**
     * Hands a matching spare guest to a VM and returns its running machine, or empty if none is ready or being
     * prepared. The VM must resume from a cached boot and need no resources of its own.
     */
    public CompletionStage<Optional<M>> take(PlacedVm vm) {
        Spare<M> spare;
        synchronized (this) {
            expectLike(vm);
            spare = waiting.remove(Key.of(vm));
            if (spare != null && !spare.machine().isDone()) {
                prepare(vm); // VMs arrive faster than one CPU can warm guests up.
            }
        }
        if (spare == null) {
            return CompletableFuture.completedStage(Optional.empty());
        }
        return spare.machine()
                .thenCompose(machine -> machines.handOver(spare.name(), machine, vm))
                .thenApply(Optional::of)
                .exceptionallyCompose(failure -> {
                    LOG.info("cannot use a pre-warmed spare guest for VM {}: {}", vm.name(), Causes.text(failure));
                    return end(spare)
                            .thenCompose(ended -> machines.undoHandOver(vm.name()))
                            .thenApply(cleared -> Optional.empty());
                });
    }

    /** Prepares a spare guest like this VM once the VM has left. */
    public synchronized void expectLike(PlacedVm vm) {
        served.put(vm.name(), vm);
    }

    /** Notes that a VM has left this host. If it was eligible for a spare guest, prepares one for the next such VM. */
    public synchronized void vmRemoved(String vm) {
        PlacedVm like = served.remove(vm);
        if (like != null) {
            prepare(like);
        }
    }

    private void prepare(PlacedVm like) {
        if (closed || waiting.containsKey(Key.of(like))) {
            return;
        }
        if (waiting.size() == MAX_SPARES) {
            var unused = end(waiting.remove(waiting.keySet().iterator().next()));
        }
        String name = PREFIX + UUID.randomUUID().toString().substring(24);
        Spare<M> spare = new Spare<>(
                name,
                machines.prepare(like.spec().named(name), like.workerGroup()).toCompletableFuture());
        waiting.put(Key.of(like), spare);
        afterLife.execute(() -> drop(Key.of(like), spare));
        var unused = spare.machine().exceptionally(failure -> {
            LOG.info("cannot prepare a pre-warmed spare guest for VMs like {}: {}", like.name(), Causes.text(failure));
            drop(Key.of(like), spare);
            return null;
        });
    }

    private synchronized void drop(Key sort, Spare<M> spare) {
        if (waiting.remove(sort, spare)) {
            var unused = end(spare);
        }
    }

    /** Destroys the waiting spare guests, but allows new ones. */
    public synchronized void dropAll() {
        Map.copyOf(waiting).forEach(this::drop);
    }

    private CompletableFuture<Void> end(Spare<M> spare) {
        return spare.machine()
                .handle((machine, failure) -> spare.name())
                .thenCompose(machines::destroy)
                .exceptionally(failure -> {
                    LOG.warn("cannot delete the files of spare guest {}: {}", spare.name(), Causes.text(failure));
                    return null;
                });
    }

    /** Destroys all waiting spare guests. The next node process cleans up any that remain. */
    @Override
    public void close() {
        CompletableFuture<?>[] ends;
        synchronized (this) {
            closed = true;
            ends = waiting.values().stream().map(this::end).toArray(CompletableFuture[]::new);
            waiting.clear();
        }
        CompletableFuture.allOf(ends)
                .completeOnTimeout(null, END_MS, TimeUnit.MILLISECONDS)
                .join();
    }
}
