package dev.stardust.scheduler.restore;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.rollout.DeploymentPlan;
import dev.stardust.scheduler.rollout.Rollout;
import dev.stardust.vm.spec.network.Subnet;
import dev.stardust.vm.state.AddressSwap;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ClusterSubnet;
import dev.stardust.vm.state.DeploymentEntry;
import dev.stardust.vm.state.DeploymentSnapshot;
import dev.stardust.vm.state.DeploymentStatus;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.RestoreEntry;
import dev.stardust.vm.state.Revision;
import dev.stardust.vm.state.RouteClaims;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VmRevision;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.state.VolumeSnapshot;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Checks a restore or a clone of a deployment against quotas, capacity and names, and builds the transaction that begins it. Has no
 * side effects.
 */
public final class RestorePlan {
    /**
     * The state that the deployment gets.
     *
     * @param snapshot the name of the snapshot
     * @param vms their specs name no content of volumes
     * @param started the VMs that run afterwards
     * @param addresses the addresses that the guests keep, by VM
     * @param cloned the entry of a new clone; null for a restore
     */
    public record Wanted(
            String deployment,
            String snapshot,
            Revision file,
            Integer maxUnavailable,
            List<VmEntry> vms,
            List<String> started,
            Map<String, String> addresses,
            Map<String, VolumeSnapshot> volumes,
            CloneEntry cloned) {}

    private final ClusterState clusterState;
    private final Wanted wanted;
    private final DeploymentPlan plan;

    private RestorePlan(ClusterState clusterState, Wanted wanted, DeploymentPlan plan) {
        this.clusterState = clusterState;
        this.wanted = wanted;
        this.plan = plan;
    }

    /** Throws with the reason if the request is refused. */
    public static RestorePlan of(ClusterState clusterState, Wanted wanted) {
        DeploymentSnapshot.require(clusterState, wanted.snapshot());
        requireOwnNames(clusterState, wanted);
        for (String vm : clusterState.index().vmsOf(wanted.deployment())) {
            clusterState.requireAlive(vm);
            if (clusterState.goingTo(vm).isPresent()) {
                throw conflict("VM " + vm + " is being migrated: try again when that has finished");
            }
        }
        // The VMs get the sizes of their volumes from the cluster state.
        List<Op> resized = new ArrayList<>();
        wanted.volumes().forEach((name, content) -> clusterState
                .find(Kind.VOLUMES, name)
                .ifPresent(volume -> resized.add(Kind.VOLUMES.put(name, restored(volume, content)))));
        Set<String> existing = wanted.vms().stream()
                .map(vm -> vm.spec().name())
                .filter(clusterState.vms()::containsKey)
                .collect(Collectors.toSet());
        return new RestorePlan(
                clusterState,
                wanted,
                DeploymentPlan.of(
                        clusterState.with(resized),
                        wanted.deployment(),
                        wanted.vms(),
                        new DeployOptions(true, existing, true)));
    }

    private static void requireOwnNames(ClusterState clusterState, Wanted wanted) {
        String deployment = wanted.deployment();
        boolean clones = wanted.cloned() != null;
        if (clones && clusterState.find(Kind.DEPLOYMENTS, deployment).isPresent()) {
            throw conflict("deployment " + deployment
                    + " already exists: choose another name, or remove it with 'stardust deployment rm --force "
                    + deployment + "'");
        }
        for (VmEntry vm : wanted.vms()) {
            String name = vm.spec().name();
            if (clusterState
                    .find(Kind.VMS, name)
                    .filter(there -> !there.deployment().equals(deployment))
                    .isPresent()) {
                throw conflict("VM " + name + " already exists outside of deployment " + deployment
                        + ": remove it first with 'stardust rm " + name + "'");
            }
        }
        for (String volume : wanted.volumes().keySet()) {
            if (clones && clusterState.volumes().containsKey(volume)) {
                throw conflict("the clone needs a new volume " + volume
                        + ", which already exists: choose another name, or delete its data with 'stardust volume rm "
                        + volume + "'");
            }
            for (String user : usersOf(clusterState, volume)) {
                if (!clusterState.vms().get(user).deployment().equals(deployment)) {
                    throw conflict("the restore would replace volume " + volume + ", which VM " + user
                            + " also uses. Remove that VM first, or clone the snapshot instead");
                }
            }
        }
        Set<String> networks = wanted.vms().stream()
                .flatMap(vm -> vm.spec().clusterInterface().stream())
                .flatMap(cluster -> cluster.networks().stream())
                .collect(Collectors.toSet());
        for (NetworkMember other : clones ? NetworkMember.all(clusterState) : List.<NetworkMember>of()) {
            if (!Collections.disjoint(networks, other.settings().networks())) {
                throw conflict("the clone would share a network with VM " + other.vm() + ": choose another name");
            }
        }
    }

    /** Includes the clients of a shared volume. */
    private static List<String> usersOf(ClusterState clusterState, String volume) {
        Stream<String> clients = clusterState.vms().values().stream()
                .map(VmEntry::spec)
                .filter(vm -> vm.extras().shares().stream()
                        .anyMatch(share -> share.volume().equals(volume)))
                .map(ResolvedSpec::name);
        return Stream.concat(clusterState.usersOf(volume).stream(), clients).toList();
    }

    private static ClusterException conflict(String message) {
        return new ClusterException(ErrorCode.CONFLICT, message);
    }

    /** A host must not mount content that a VM may have written. */
    private static VolumeEntry restored(VolumeEntry volume, VolumeSnapshot content) {
        return volume.sized(content.sizeMib()).withMountable(volume.mountable() != null && content.mountable() != null);
    }

    Set<String> existingVms() {
        return Set.copyOf(clusterState.index().vmsOf(wanted.deployment()));
    }

    public List<VmChange> changes() {
        return plan.changes();
    }

    Change<Void> change(String id) {
        String deployment = wanted.deployment();
        Change<Void> claims = plan.claims(clusterState, wanted.file());
        List<Compare> when = new ArrayList<>(claims.when());
        Stream.of(Kind.DEPLOYMENTS, Kind.RESTORES, Kind.ROLLOUTS)
                .forEach(kind -> when.add(clusterState.unchanged(kind, deployment)));
        when.add(clusterState.unchanged(Kind.DEPLOYMENT_SNAPSHOTS, wanted.snapshot()));
        List<Op> then = new ArrayList<>(claims.then());
        NavigableMap<Integer, Revision> history = Revision.all(clusterState, deployment);
        int revision = history.isEmpty() ? 1 : history.lastKey() + 1;
        List<String> vms = wanted.vms().stream().map(vm -> vm.spec().name()).toList();
        List<String> fenced = new ArrayList<>();
        for (DeploymentPlan.Step step : plan.steps()) {
            String vm = step.vm();
            when.addAll(List.of(clusterState.unchanged(Kind.VMS, vm), clusterState.unchanged(Kind.PLACEMENTS, vm)));
            then.addAll(List.of(Kind.GUARDS.delete(vm), Kind.PLACEMENTS.put(vm, step.place())));
            if (vms.contains(vm)) {
                then.add(Kind.VMS.put(
                        vm, step.entry().running(VmRevision.of(revision).changing(0, List.of("restore"), true))));
            }
            if (clusterState.failsOver(step.entry())
                    && (step.before() == null || clusterState.failsOver(step.before()))) {
                fenced.add(vm);
            }
        }
        ClusterState claimed = clusterState.with(then);
        then.add(addressSwap(claimed));
        wanted.volumes().forEach((name, content) -> {
            when.add(clusterState.unchanged(Kind.VOLUMES, name));
            then.add(Kind.VOLUMES.put(name, volumeEntry(claimed, name, content)));
        });
        then.add(new DeploymentEntry(vms.size(), wanted.maxUnavailable()).put(deployment));
        then.addAll(Rollout.addRevision(clusterState, deployment, revision, wanted.file()));
        then.add(Kind.ROLLOUTS.delete(deployment));
        then.addAll(DeploymentStatus.deleteSteps(clusterState, deployment));
        if (wanted.file().overridesOrNone().cloned() != null) {
            CloneEntry cloned = Optional.ofNullable(wanted.cloned())
                    .or(() -> clusterState.find(Kind.CLONES, deployment))
                    .orElseGet(() -> new CloneEntry(wanted.snapshot(), null, null, null, Set.of(), Set.of()));
            then.add(Kind.CLONES.put(deployment, cloned.creating(clusterState, wanted.vms())));
        } else {
            then.add(Kind.CLONES.delete(deployment));
        }
        then.add(Kind.RESTORES.put(
                deployment,
                new RestoreEntry(
                        id,
                        wanted.snapshot(),
                        RestoreEntry.Phase.RESETTING,
                        vms,
                        wanted.started(),
                        fenced,
                        wanted.volumes())));
        return RouteClaims.claiming(clusterState, wanted.vms(), List.of(), new Change<>(when, then, null));
    }

    /** A new volume gets its content as its origin. One that no VM of the snapshot mounts exists already. */
    private VolumeEntry volumeEntry(ClusterState claimed, String name, VolumeSnapshot content) {
        VolumeEntry volume = restored(claimed.volumes().get(name), content);
        return clusterState.volumes().containsKey(name)
                ? volume
                : new VolumeEntry(volume.host(), volume.sizeMib(), content.content())
                        .withMountable(volume.mountable() != null)
                        .withId(volume.id())
                        .withOwner(volume.owner());
    }

    private Op addressSwap(ClusterState claimed) {
        Map<Integer, Integer> seen = new HashMap<>();
        wanted.addresses().forEach((vm, guest) -> NetworkMember.find(claimed, vm)
                .ifPresent(member -> seen.put(member.address(), Subnet.parseAddress(guest))));
        // A backup may come from a cluster with another subnet.
        seen.values().removeIf(guest -> !ClusterSubnet.of(clusterState).isForVm(guest));
        AddressSwap swap = AddressSwap.of(seen);
        return swap.equals(AddressSwap.NONE)
                ? Kind.ADDRESS_SWAPS.delete(wanted.deployment())
                : Kind.ADDRESS_SWAPS.put(wanted.deployment(), swap);
    }
}
