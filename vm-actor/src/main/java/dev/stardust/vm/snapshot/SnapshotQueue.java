package dev.stardust.vm.snapshot;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.start.HostDisks;
import dev.stardust.vm.volume.DiskHolds;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** Runs the snapshots of each VM one at a time, and holds back garbage collection and deduplication while any is queued. Thread-safe. */
final class SnapshotQueue {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    private final ChunkNode chunks;
    private final HostDisks disks;
    private final Executor blocking;

    /** By VM name: completes when the last queued snapshot has released the VM's disks. */
    private final Map<String, CompletableFuture<Void>> last = new ConcurrentHashMap<>();

    SnapshotQueue(ChunkNode chunks, HostDisks disks, Executor blocking) {
        this.disks = disks;
        this.blocking = blocking;
        this.chunks = chunks;
    }

    /** One snapshot's place in the queue. */
    final class Turn {
        private final String vm;
        private final CompletableFuture<DiskHolds.Hold> held;
        private final CompletableFuture<Void> previous;
        private final CompletableFuture<Void> finished = new CompletableFuture<>();

        private Turn(ResolvedSpec spec) {
            vm = spec.name();
            held = CompletableFuture.supplyAsync(
                    () -> disks.hold(spec.name(), spec.extras().volumes()), blocking);
            var unusedRelease = held.thenAcceptBoth(finished, (hold, done) -> hold.close());
            // Until the disks are rebased, the new chunks may be unreferenced. The lease keeps them from being
            // collected.
            var unused = finished.thenRun(chunks.store().lease()::close);
            previous = Objects.requireNonNullElseGet(
                    last.put(vm, finished), () -> CompletableFuture.completedFuture(null));
        }

        /** Completes when the earlier snapshots of the VM have finished, and fails if they take too long. */
        CompletableFuture<Void> await() {
            return previous.copy()
                    .orTimeout(TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                    .exceptionally(late -> {
                        throw new ClusterException(
                                ErrorCode.TIMEOUT,
                                "an earlier snapshot of VM " + vm + " is still being saved. Try again later");
                    })
                    .thenAcceptBoth(held, (first, hold) -> {});
        }

        /** Returns whether the earlier snapshots of the VM have finished. */
        boolean isFirst() {
            return previous.isDone();
        }

        /** A snapshot that timed out in the queue releases its turn only after the previous one has finished. */
        void release() {
            var unused = previous.thenRun(() -> {
                last.remove(vm, finished);
                finished.complete(null);
            });
        }
    }

    Turn enqueue(ResolvedSpec vm) {
        return new Turn(vm);
    }

    boolean isBusy(String vm) {
        return last.containsKey(vm);
    }
}
