package dev.stardust.scheduler.actor;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.scheduler.restore.ResumeRestore;
import dev.stardust.scheduler.rollout.DeleteSteps;
import dev.stardust.scheduler.rollout.LargeRollout;
import dev.stardust.scheduler.rollout.Resume;
import dev.stardust.scheduler.rollout.ResumeResize;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import org.apache.pekko.actor.typed.ActorRef;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Queues the deploys, restores and resizes that are stored in the cluster state, but that this leader is not running. */
record InterruptedRequests(
        StateCache stateCache, RequestQueue queue, EventLog events, ActorRef<SchedulerResponse> nobody) {
    private static final Logger LOG = LoggerFactory.getLogger(InterruptedRequests.class);

    void tick() {
        ClusterState state = stateCache.now();
        // A request that is being planned may have stored its rollout already, without being listed as running yet.
        if (queue.isPlanning() || state.isGathering()) {
            return;
        }
        try {
            state.all(Kind.ROLLOUTS).forEach((deployment, rollout) -> {
                if (rollout.active() && !queue.isRunning(rollout.id())) {
                    queue.add(new Resume(deployment, rollout.id(), events, nobody));
                }
            });
            state.all(Kind.RESTORES).forEach((deployment, restore) -> {
                if (!restore.hasFailed() && !queue.isRunning(restore.id())) {
                    queue.add(new ResumeRestore(deployment, restore.id(), nobody));
                }
            });
            if (LargeRollout.withLeftovers(state).isPresent()) {
                queue.add(new DeleteSteps(nobody));
            }
            state.all(Kind.RESIZES).forEach((vm, resize) -> {
                boolean reachable = state.find(Kind.PLACEMENTS, vm)
                        .filter(place -> state.living().contains(place.host()))
                        .isPresent();
                if (reachable && !queue.isRunning(resize.id())) {
                    queue.add(new ResumeResize(resize, events, nobody));
                }
            });
        } catch (ClusterException e) {
            LOG.debug("cannot check for deploys to resume", e);
        }
    }
}
