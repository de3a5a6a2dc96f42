package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.Set;
import org.apache.pekko.actor.typed.ActorRef;

/** The leader's request to itself to finish a restore that an earlier leader has begun. */
record ResumeRestore(String deployment, String id, ActorRef<SchedulerResponse> replyTo) implements SchedulerRequest {
    @Override
    public String newId() {
        return id;
    }

    @Override
    public WishPlan plan(Picture picture) {
        if (picture.find(Kind.RESTORES, deployment)
                .filter(stored -> stored.id().equals(id) && !stored.hasFailed())
                .isEmpty()) {
            throw new ClusterException(ErrorCode.NOT_FOUND, "the restore has already finished");
        }
        return new WishPlan(
                Set.of(), List.of(), new Change<>(List.of(), List.of(), null), RestoreExecutor.work(deployment, id));
    }

    @Override
    public boolean isLong() {
        return true;
    }
}
