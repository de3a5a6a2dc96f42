package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.actor.DeploymentPlan.Step;
import dev.stardust.scheduler.deploy.ApplicationPlan;
import dev.stardust.scheduler.deploy.VolumePlan;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;

/**
 * The differences between the VMs of a deploy and the existing ones. It is the input of a {@link DeploymentPlan}, and
 * places no VM. Has no side effects.
 */
final class DeploymentDiff {
    private final Picture picture;
    private final DeployOptions options;
    private final VolumePlan volumes;
    private final VmSteps vms;
    private final List<Step> steps = new ArrayList<>();

    private DeploymentDiff(Picture picture, String deployment, List<VmEntry> wanted, DeployOptions options) {
        this.picture = picture;
        this.options = options;
        this.volumes = new VolumePlan(picture, wanted, options.back());
        this.vms = new VmSteps(picture, deployment, options);
    }

    /** @throws ClusterException if the request contradicts the existing VMs, volumes or deployment */
    static DeploymentDiff of(Picture picture, String deployment, List<VmEntry> wanted, DeployOptions options) {
        DeploymentDiff diff = new DeploymentDiff(picture, deployment, wanted, options);
        diff.requireKnown(options.freshDisks());
        if (!options.back()) {
            ApplicationPlan.requirePossible(picture, deployment, wanted);
        }
        if (options.revision() != null
                && picture.find(Kind.CLONES, deployment).isPresent()
                        != (options.revision().overridesOrNone().cloned() != null)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "deployment " + deployment
                            + " was cloned or removed after this request was made: deploy its file again");
        }
        if (!options.scaled().isEmpty()) {
            ApplicationPlan.requireNotHalted(picture, deployment);
        }
        if (options.partial()) {
            ApplicationPlan.requireCurrent(picture, deployment, options.revision());
        }
        diff.add(diff.volumes.vms());
        diff.add(ApplicationPlan.surge(
                options.update(),
                diff.volumes.vms(),
                i -> diff.steps.get(i).change().restarts()));
        return diff;
    }

    private void add(List<VmEntry> wanted) {
        steps.addAll(wanted.stream().map(this::identified).map(vms::of).toList());
    }

    private void requireKnown(Set<String> freshDisks) {
        Set<String> unknown = new TreeSet<>(freshDisks);
        unknown.remove(DeployOptions.ALL_VMS);
        volumes.vms().forEach(vm -> unknown.remove(vm.spec().name()));
        if (!unknown.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "--fresh-disk names VMs that are not in the deployment file: " + String.join(", ", unknown));
        }
    }

    /** An existing VM keeps its id. */
    private VmEntry identified(VmEntry wanted) {
        VmEntry before = picture.vms().get(wanted.spec().name());
        String id;
        if (before != null) {
            id = before.spec().id();
        } else if (options.back() && wanted.spec().id() != null) {
            id = wanted.spec().id(); // A VM from a backup still owns its snapshots and its persistent memory.
        } else {
            id = UUID.randomUUID().toString().replace("-", "");
        }
        return wanted.with(wanted.spec().withId(id));
    }

    /** Returns a step for each wanted VM, followed by the extra replicas of an update. A new VM has no placement. */
    List<Step> steps() {
        return steps;
    }

    VolumePlan volumes() {
        return volumes;
    }

    /** See {@link VmSteps#isKeptByScale}. */
    boolean isKeptByScale(VmEntry vm) {
        return vms.isKeptByScale(vm);
    }
}
