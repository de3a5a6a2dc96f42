package dev.stardust.ops.workload.deployment;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.rollout.DeploymentPlan;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.VmEntry;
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
    public DeploymentPlan dryRun(ClusterState state) {
        return DeploymentPlan.of(state, deployment, vms, options);
    }

    CompletionStage<SchedulerClient.Decision> submitTo(SchedulerClient leader) {
        return leader.deploy(deployment, vms, options);
    }
}
