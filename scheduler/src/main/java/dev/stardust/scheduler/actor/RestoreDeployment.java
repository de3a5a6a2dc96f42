package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.Set;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to give a deployment the state of a snapshot.
 *
 * @param packed a {@link RestorePlan.Wanted} as compressed JSON
 */
public record RestoreDeployment(byte[] packed, ActorRef<SchedulerResponse> replyTo)
        implements SchedulerRequest, ClusterMessage {
    public static RestoreDeployment of(RestorePlan.Wanted wanted, ActorRef<SchedulerResponse> replyTo) {
        return new RestoreDeployment(CompressedVmList.of(List.of(wanted)), replyTo);
    }

    @Override
    public WishPlan plan(Picture picture) {
        return plan(picture, newId());
    }

    /** The stored plan locks the VMs. A later restore replaces it, so that one which waits for a lost host is no dead end. */
    @Override
    public WishPlan plan(Picture picture, String id) {
        RestorePlan.Wanted wanted =
                CompressedVmList.open(packed, RestorePlan.Wanted[].class).get(0);
        RestorePlan plan = RestorePlan.of(picture, wanted);
        return new WishPlan(
                picture.find(Kind.RESTORES, wanted.deployment()).isPresent() ? Set.of() : plan.existingVms(),
                plan.changes(),
                plan.change(id),
                RestoreExecutor.work(wanted.deployment(), id));
    }

    @Override
    public boolean isLong() {
        return true;
    }

    @Override
    public boolean reserves() {
        return true;
    }
}
