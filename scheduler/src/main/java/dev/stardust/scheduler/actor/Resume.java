package dev.stardust.scheduler.actor;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.RolloutEntry;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.ActorRef;

/** A scheduler request to continue a deploy that an earlier leader left unfinished. */
record Resume(String deployment, String id, EventLog events, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest {
    @Override
    public String newId() {
        return id;
    }

    @Override
    public WishPlan plan(Picture picture) {
        RolloutEntry entry = picture.find(Kind.ROLLOUTS, deployment)
                .filter(stored -> stored.active() && stored.id().equals(id))
                .orElseThrow(() -> new ClusterException(ErrorCode.NOT_FOUND, "the deploy has already finished"));
        Rollout rollout = Rollout.resumed(picture, deployment, entry);
        if (rollout.isObsolete(picture)) {
            return new WishPlan(
                    Set.of(),
                    List.of(),
                    rollout.finish(picture),
                    (catalog, hosts, progress) -> CompletableFuture.failedStage(new ClusterException(
                            ErrorCode.CONFLICT,
                            "cannot resume the deploy: " + deployment + " was deployed again or removed")));
        }
        if (entry.unwritten() != null) {
            // The next request resumes the rollout, once all its VMs exist.
            return new WishPlan(
                    Set.of(),
                    List.of(),
                    new Change<>(List.of(), List.of(), null),
                    (catalog, hosts, progress) -> new RolloutWriter(catalog, rollout)
                            .writeEntries()
                            .handle((written, failure) -> {
                                throw new RolloutWriter.HandedOver(failure);
                            }));
        }
        return new WishPlan(
                Set.of(), List.of(), new Change<>(List.of(), List.of(), null), (catalog, hosts, progress) -> {
                    events.add("deployment", deployment, "the leader is resuming the interrupted " + entry.note());
                    return new RolloutExecutor(catalog, hosts, rollout, progress)
                            .run()
                            .whenComplete((done, failure) -> {
                                if (!RolloutExecutor.isHandedOver(failure)) {
                                    events.add(
                                            "deployment",
                                            deployment,
                                            "the resumed " + entry.note()
                                                    + (failure == null
                                                            ? " finished"
                                                            : " failed: " + Causes.text(failure)));
                                }
                            });
                });
    }

    @Override
    public boolean isLong() {
        return true;
    }
}
