package dev.stardust.ops.routes;

import dev.stardust.ops.api.Job;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.scheduler.actor.DeployOptions;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import java.util.List;
import java.util.concurrent.CompletionStage;

/** Submits VMs to the scheduler, which creates or replaces them. The returned stage completes when they have started. */
@FunctionalInterface
interface VmStarter {
    CompletionStage<Plan> start(Picture picture, List<VmEntry> vms, DeployOptions options, Job job);
}
