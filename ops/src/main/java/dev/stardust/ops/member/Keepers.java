package dev.stardust.ops.member;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.registry.RaftRegistry;
import dev.stardust.ops.disk.LargerDisks;
import dev.stardust.ops.store.RingReconciler;
import dev.stardust.scheduler.collect.Collector;
import dev.stardust.scheduler.collect.HostCollection;
import dev.stardust.scheduler.host.Caretaker;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.worker.Workers;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * The background maintenance services of a node: event log, fencing, host reconciler, garbage collection and voter
 * replacement.
 */
public final class Keepers implements AutoCloseable {
    private final EventLog events;
    private final Fence fence;
    private final Components components = new Components();
    private HostCollection collection;
    private Collector collector;

    /** @param fences whether to enable fencing, which requires workers that are Linux processes */
    Keepers(String host, Path data, Catalog catalog, Workers workers, boolean fences) throws IOException {
        events = new EventLog(DataLayout.events(data), System::currentTimeMillis);
        fence = fences ? new Fence(host, catalog, workers) : null;
    }

    Fence fence() {
        return fence;
    }

    /** Suspends fencing for the given time, so that this host's VMs survive a planned loss of quorum. */
    public CompletionStage<Void> rest(Duration time) {
        return fence == null ? CompletableFuture.completedStage(null) : fence.rest(time);
    }

    /** Starts the services that the actors depend on. */
    void startBeforeActors(RaftRegistry registry, ChunkNode chunks, Path data) {
        collection = new HostCollection(registry, chunks, data);
        components.add(collection);
    }

    /** Starts the services that depend on the actors. */
    void startAfterActors(Member member) {
        if (fence != null) {
            fence.watch(() -> member.registry().voters().size());
            components.add(fence);
        }
        components.add(member.shutdown());
        LargerDisks disks = new LargerDisks(member.settings().data(), member::catalog, member::chunks);
        components.add(new Caretaker(
                member.identity().hostId(),
                member.catalog(),
                member.hostDesk(),
                events,
                vm -> member.withFiles(() -> member.replicas()
                        .disks()
                        .restored(member.catalog().now(), vm)
                        .map(replicated -> FailoverPlan.onSavedDisks(vm, replicated))
                        .orElseGet(() -> disks.afterFailover(vm)))));
        collector = new Collector(
                member.registry(), member.catalog(), member.hosts(), events, collection, member.buckets());
        components.add(collector);
        components.add(new RingReconciler(member.registry(), member.catalog(), member.chunks()));
        components.add(new VoterReconciler(member.registry(), member.catalog(), events));
    }

    public EventLog events() {
        return events;
    }

    public Collector collector() {
        return collector;
    }

    HostCollection collection() {
        return collection;
    }

    @Override
    public void close() {
        components.close();
        events.close();
    }
}
