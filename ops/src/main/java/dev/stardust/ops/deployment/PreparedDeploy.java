package dev.stardust.ops.deployment;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.actor.DeployOptions;
import dev.stardust.scheduler.actor.DeploymentPlan;
import dev.stardust.scheduler.actor.Leader;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import java.util.List;
import java.util.concurrent.CompletionStage;

/**
 * A deploy that is ready for the leader, which plans it.
 *
 * @param deployment the deployment's name; empty for standalone VMs
 */
public record PreparedDeploy(String deployment, List<VmEntry> vms, DeployOptions options) {
    /**
     * Returns the plan that the leader would compute in that state. It serves previews, and checks a deploy before a
     * preparation that cannot be undone.
     *
     * @throws ClusterException if the leader would refuse the deploy
     */
    public DeploymentPlan dryRun(Picture picture) {
        return DeploymentPlan.of(picture, deployment, vms, options);
    }

    CompletionStage<Leader.Decision> submitTo(Leader leader) {
        return leader.deploy(deployment, vms, options);
    }
}
