package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.catalog.ResolvedSpec;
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
 * Emulated guests that wait for the next {@code run --rm}. A new QEMU spends most of a second on translating what Linux does for its first
 * command; so when such a VM goes, another guest goes on from the same saved boot, does that once for nobody, and stands still. The next
 * VM of that kind gets its machine and its folder. It only makes starts faster: whatever goes wrong here, VMs start as ever. For any thread.
 *
 * @param <M> a machine
 */
final class SpareGuests<M> implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SpareGuests.class);

    /** Of their names. */
    static final String PREFIX = "spare-";

    /** The scheduler does not count their memory. */
    private static final int MOST = 2;

    private static final long LIFE_MIN = 10;
    private static final long END_MS = 5_000;

    /** What is done with their machines. */
    interface Machines<M> {
        /** One that has gone through a start, and stands still. */
        CompletionStage<M> prepare(ResolvedSpec spare);

        /** Has it run as that VM. */
        CompletionStage<M> handOver(String spare, M machine, VmRecord vm);

        /** Removes what a VM has got by a hand-over that failed. */
        CompletionStage<Void> takeBack(String vm);

        /** Removes one, or what there is of it. */
        CompletionStage<Void> end(String spare);
    }

    private final Machines<M> machines;
    private final Executor afterLife;

    // Guarded by this.
    private final Map<Sort, Spare<M>> waiting = new LinkedHashMap<>();
    private final Map<String, ResolvedSpec> served = new HashMap<>();
    private boolean closed;

    /** VMs of the same have the same machine. The saved boot says most of that. */
    private record Sort(String memory, String state, List<ResolvedSpec.Disk> disks, List<ResolvedSpec.Nic> networks) {
        static Sort of(ResolvedSpec vm) {
            return new Sort(vm.memory(), vm.state(), vm.disks(), vm.networks());
        }
    }

    private record Spare<M>(String name, CompletableFuture<M> machine) {}

    SpareGuests(Machines<M> machines) {
        this(machines, CompletableFuture.delayedExecutor(LIFE_MIN, TimeUnit.MINUTES));
    }

    /** @param afterLife runs what it is given when a guest has waited for long enough */
    SpareGuests(Machines<M> machines, Executor afterLife) {
        this.machines = machines;
        this.afterLife = afterLife;
    }

    /** The running machine for a VM that goes on from a saved boot and has nothing else of its own, if one waits or soon will. */
    CompletionStage<Optional<M>> take(VmRecord vm) {
        Spare<M> spare;
        synchronized (this) {
            served.put(vm.name(), vm.spec());
            spare = waiting.remove(Sort.of(vm.spec()));
        }
        if (spare == null) {
            return CompletableFuture.completedStage(Optional.empty());
        }
        return spare.machine()
                .thenCompose(machine -> machines.handOver(spare.name(), machine, vm))
                .thenApply(Optional::of)
                .exceptionallyCompose(failure -> {
                    LOG.info("VM {} gets no spare guest: {}", vm.name(), Causes.text(failure));
                    return end(spare)
                            .thenCompose(ended -> machines.takeBack(vm.name()))
                            .thenApply(cleared -> Optional.empty());
                });
    }

    /** A VM has left this host; if it could have had a spare guest, the next one will. */
    synchronized void gone(String vm) {
        ResolvedSpec like = served.remove(vm);
        if (like == null || closed || waiting.containsKey(Sort.of(like))) {
            return;
        }
        if (waiting.size() == MOST) {
            var unused = end(waiting.remove(waiting.keySet().iterator().next()));
        }
        String name = PREFIX + UUID.randomUUID().toString().substring(24);
        Spare<M> spare = new Spare<>(name, machines.prepare(like.named(name)).toCompletableFuture());
        waiting.put(Sort.of(like), spare);
        afterLife.execute(() -> drop(Sort.of(like), spare));
        var unused = spare.machine().exceptionally(failure -> {
            LOG.info("no spare guest like VM {}: {}", vm, Causes.text(failure));
            drop(Sort.of(like), spare);
            return null;
        });
    }

    private synchronized void drop(Sort sort, Spare<M> spare) {
        if (waiting.remove(sort, spare)) {
            var unused = end(spare);
        }
    }

    private CompletableFuture<Void> end(Spare<M> spare) {
        return spare.machine()
                .handle((machine, failure) -> spare.name())
                .thenCompose(machines::end)
                .exceptionally(failure -> {
                    LOG.warn("files of {} are left: {}", spare.name(), Causes.text(failure));
                    return null;
                });
    }

    /** Ends all that wait; the next node ends what is left of them. */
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
