package dev.stardust.ops.node.member;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.ops.cluster.ingress.CertificateManager;
import dev.stardust.ops.host.disk.LargerDisks;
import dev.stardust.ops.host.store.RingReconciler;
import dev.stardust.scheduler.collect.Collector;
import dev.stardust.scheduler.collect.HostCollection;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.scheduler.host.HostReconciler;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * The background maintenance services of a node: event log, fencing, host reconciler, garbage collection, voter
 * replacement and the ingress's certificates.
 */
public final class Maintenance implements AutoCloseable {
    private final EventLog events;
    private final Fence fence;
    private final Components components = new Components();
    private HostCollection collection;
    private Collector collector;

    /** @param fences whether to enable fencing, which requires workers that are Linux processes */
    Maintenance(String host, Path data, StateCache stateCache, Workers workers, boolean fences) throws IOException {
        events = new EventLog(DataLayout.events(data), System::currentTimeMillis);
        fence = fences ? new Fence(host, stateCache, workers) : null;
    }

    Fence fence() {
        return fence;
    }

    /** Suspends fencing for the given time, so that this host's VMs survive a planned loss of quorum. */
    public CompletionStage<Void> rest(Duration time) {
        return fence == null ? CompletableFuture.completedStage(null) : fence.rest(time);
    }

    /** Starts the services that the actors depend on. */
    void startBeforeActors(RaftKvStore kvStore, ChunkNode chunks, Path data) {
        collection = new HostCollection(kvStore, chunks, data);
        components.add(collection);
    }

    /** Starts the services that depend on the actors. */
    void startAfterActors(NodeRuntime member) {
        if (fence != null) {
            fence.watch(() -> member.kvStore().voters().size());
            components.add(fence);
        }
        components.add(member.shutdown());
        LargerDisks disks = new LargerDisks(member.settings().data(), member::stateCache, member::chunks);
        components.add(new HostReconciler(
                member.identity().hostId(),
                member.stateCache(),
                member.hostClient(),
                events,
                vm -> member.withFiles(() -> member.replicas()
                        .disks()
                        .restored(member.stateCache().now(), vm)
                        .map(replicated -> FailoverPlan.onSavedDisks(vm, replicated))
                        .orElseGet(() -> disks.afterFailover(vm)))));
        collector = new Collector(
                member.kvStore(), member.stateCache(), member.hosts(), events, collection, member.buckets());
        components.add(collector);
        components.add(new RingReconciler(member.kvStore(), member.stateCache(), member.chunks()));
        components.add(new VoterReconciler(member.kvStore(), member.stateCache(), events));
        components.add(new CertificateManager(
                member.kvStore(), member.stateCache(), new CertificateKeys(member.keys()), events));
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
