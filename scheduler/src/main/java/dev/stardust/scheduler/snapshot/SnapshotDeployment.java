package dev.stardust.scheduler.snapshot;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.request.RequestPlan;
import dev.stardust.scheduler.request.SchedulerRequest;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentSnapshot;
import dev.stardust.vm.state.StateCache;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.pekko.actor.typed.ActorRef;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A scheduler request to snapshot a whole deployment. Its VMs can be neither moved nor deployed meanwhile. */
public record SnapshotDeployment(DeploymentSnapshotter.Request request, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest, ClusterMessage {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotDeployment.class);

    @Override
    public RequestPlan plan(ClusterState state) {
        return new RequestPlan(
                Set.copyOf(DeploymentSnapshotter.members(state, request.deployment())),
                List.of(),
                new Change<>(List.of(), List.of(), null),
                (stateCache, hosts, progress) -> stateCache
                        .holding(() -> stateCache
                                .current()
                                .thenApplyAsync(
                                        now -> new DeploymentSnapshotter(stateCache, hosts, now, request).take(),
                                        Background.shared().executor("snapshot-" + request.deployment())))
                        .exceptionally(failure -> {
                            String why =
                                    "cannot snapshot deployment " + request.deployment() + ": " + Causes.text(failure);
                            LOG.warn("{}", why);
                            throw new ClusterException(ErrorCode.REFUSED, why);
                        })
                        .thenCompose(name -> expire(stateCache, new SnapshotCoordinator(stateCache, hosts))));
    }

    /** A snapshot with a protected VM stays. */
    private CompletionStage<Void> expire(StateCache stateCache, SnapshotCoordinator coordinator) {
        if (request.origin() == DeploymentSnapshot.Origin.RESTORE) {
            return CompletableFuture.completedStage(null); // The restore may need an expired snapshot.
        }
        return stateCache.current().thenCompose(state -> {
            CompletionStage<Void> done = CompletableFuture.completedStage(null);
            for (String name : DeploymentSchedules.expired(state, request.deployment(), Instant.now())) {
                done = done.thenCompose(
                        before -> coordinator.removeWhole(name, false).handle((removed, failure) -> {
                            if (failure != null) {
                                LOG.info("keeping the expired snapshot {}: {}", name, Causes.text(failure));
                            }
                            return null;
                        }));
            }
            return done;
        });
    }

    @Override
    public boolean isLong() {
        return true;
    }
}
