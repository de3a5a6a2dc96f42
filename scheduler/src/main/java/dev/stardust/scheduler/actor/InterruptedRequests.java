package dev.stardust.scheduler.actor;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import org.apache.pekko.actor.typed.ActorRef;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Queues the deploys, restores and resizes that are stored in the cluster state, but that this leader is not running. */
record InterruptedRequests(Catalog catalog, RequestQueue queue, EventLog events, ActorRef<SchedulerResponse> nobody) {
    private static final Logger LOG = LoggerFactory.getLogger(InterruptedRequests.class);

    void tick() {
        Picture picture = catalog.now();
        // A request that is being planned may have stored its rollout already, without being listed as running yet.
        if (queue.isPlanning() || picture.isGathering()) {
            return;
        }
        try {
            picture.all(Kind.ROLLOUTS).forEach((deployment, rollout) -> {
                if (rollout.active() && !queue.isRunning(rollout.id())) {
                    queue.add(new Resume(deployment, rollout.id(), events, nobody));
                }
            });
            picture.all(Kind.RESTORES).forEach((deployment, restore) -> {
                if (!restore.hasFailed() && !queue.isRunning(restore.id())) {
                    queue.add(new ResumeRestore(deployment, restore.id(), nobody));
                }
            });
            if (LargeRollout.withLeftovers(picture).isPresent()) {
                queue.add(new DeleteSteps(nobody));
            }
            picture.all(Kind.RESIZES).forEach((vm, resize) -> {
                boolean reachable = picture.find(Kind.PLACEMENTS, vm)
                        .filter(place -> picture.living().contains(place.host()))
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
