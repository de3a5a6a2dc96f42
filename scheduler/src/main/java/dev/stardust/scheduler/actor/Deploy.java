package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import java.util.List;
import java.util.stream.Collectors;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to deploy a set of VMs, all or none.
 *
 * @param deployment the name of the deployment; empty for a standalone VM
 * @param packedVms the desired VMs, compressed by {@link CompressedVmList}
 */
public record Deploy(String deployment, byte[] packedVms, DeployOptions options, ActorRef<Scheduler.Decided> replyTo)
        implements SchedulerRequest, ClusterMessage {
    /**
     * Creates the request. The VMs are compressed, because a thousand similar entries would otherwise exceed the
     * message size limit.
     */
    public static Deploy of(
            String deployment, List<VmEntry> vms, DeployOptions options, ActorRef<Scheduler.Decided> replyTo) {
        return new Deploy(deployment, CompressedVmList.of(vms), options, replyTo);
    }

    @Override
    public WishPlan plan(Picture picture) {
        return plan(picture, newId());
    }

    @Override
    public WishPlan plan(Picture picture, String id) {
        DeploymentPlan plan = DeploymentPlan.of(picture, deployment, CompressedVmList.open(packedVms), options);
        Rollout rollout = plan.rollout(id);
        return new WishPlan(
                plan.changes().stream().map(VmChange::vm).collect(Collectors.toSet()),
                plan.changes(),
                plan.change(rollout),
                (catalog, hosts, progress) -> new RolloutExecutor(catalog, hosts, rollout, progress).run());
    }

    @Override
    public boolean isLong() {
        return true;
    }
}
