package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.catalog.AddressSwap;
import dev.stardust.vm.catalog.CloneEntry;
import dev.stardust.vm.catalog.ClusterSubnet;
import dev.stardust.vm.catalog.DeploymentEntry;
import dev.stardust.vm.catalog.DeploymentSnapshot;
import dev.stardust.vm.catalog.DeploymentStatus;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.NetworkMember;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.RestoreEntry;
import dev.stardust.vm.catalog.Revision;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VmRevision;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.catalog.VolumeSnapshot;
import dev.stardust.vm.network.Subnet;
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

    private final Picture picture;
    private final Wanted wanted;
    private final DeploymentPlan plan;

    private RestorePlan(Picture picture, Wanted wanted, DeploymentPlan plan) {
        this.picture = picture;
        this.wanted = wanted;
        this.plan = plan;
    }

    /** Throws with the reason if the request is refused. */
    public static RestorePlan of(Picture picture, Wanted wanted) {
        DeploymentSnapshot.require(picture, wanted.snapshot());
        requireOwnNames(picture, wanted);
        for (String vm : picture.index().vmsOf(wanted.deployment())) {
            picture.requireAlive(vm);
            if (picture.goingTo(vm).isPresent()) {
                throw conflict("VM " + vm + " is being migrated: try again when that has finished");
            }
        }
        // The VMs get the sizes of their volumes from the cluster state.
        List<Op> resized = new ArrayList<>();
        wanted.volumes().forEach((name, content) -> picture.find(Kind.VOLUMES, name)
                .ifPresent(volume -> resized.add(Kind.VOLUMES.put(name, restored(volume, content)))));
        Set<String> existing = wanted.vms().stream()
                .map(vm -> vm.spec().name())
                .filter(picture.vms()::containsKey)
                .collect(Collectors.toSet());
        return new RestorePlan(
                picture,
                wanted,
                DeploymentPlan.of(
                        picture.with(resized),
                        wanted.deployment(),
                        wanted.vms(),
                        new DeployOptions(true, existing, true)));
    }

    private static void requireOwnNames(Picture picture, Wanted wanted) {
        String deployment = wanted.deployment();
        boolean clones = wanted.cloned() != null;
        if (clones && picture.find(Kind.DEPLOYMENTS, deployment).isPresent()) {
            throw conflict("deployment " + deployment
                    + " already exists: choose another name, or remove it with 'stardust deployment rm --force "
                    + deployment + "'");
        }
        for (VmEntry vm : wanted.vms()) {
            String name = vm.spec().name();
            if (picture.find(Kind.VMS, name)
                    .filter(there -> !there.deployment().equals(deployment))
                    .isPresent()) {
                throw conflict("VM " + name + " already exists outside of deployment " + deployment
                        + ": remove it first with 'stardust rm " + name + "'");
            }
        }
        for (String volume : wanted.volumes().keySet()) {
            if (clones && picture.volumes().containsKey(volume)) {
                throw conflict("the clone needs a new volume " + volume
                        + ", which already exists: choose another name, or delete its data with 'stardust volume rm "
                        + volume + "'");
            }
            for (String user : usersOf(picture, volume)) {
                if (!picture.vms().get(user).deployment().equals(deployment)) {
                    throw conflict("the restore would replace volume " + volume + ", which VM " + user
                            + " also uses. Remove that VM first, or clone the snapshot instead");
                }
            }
        }
        Set<String> networks = wanted.vms().stream()
                .flatMap(vm -> vm.spec().clusterInterface().stream())
                .flatMap(cluster -> cluster.networks().stream())
                .collect(Collectors.toSet());
        for (NetworkMember other : clones ? NetworkMember.all(picture) : List.<NetworkMember>of()) {
            if (!Collections.disjoint(networks, other.settings().networks())) {
                throw conflict("the clone would share a network with VM " + other.vm() + ": choose another name");
            }
        }
    }

    /** Includes the clients of a shared volume. */
    private static List<String> usersOf(Picture picture, String volume) {
        Stream<String> clients = picture.vms().values().stream()
                .map(VmEntry::spec)
                .filter(vm -> vm.extras().shares().stream()
                        .anyMatch(share -> share.volume().equals(volume)))
                .map(ResolvedSpec::name);
        return Stream.concat(picture.usersOf(volume).stream(), clients).toList();
    }

    private static ClusterException conflict(String message) {
        return new ClusterException(ErrorCode.CONFLICT, message);
    }

    /** A host must not mount content that a VM may have written. */
    private static VolumeEntry restored(VolumeEntry volume, VolumeSnapshot content) {
        return volume.sized(content.sizeMib()).withMountable(volume.mountable() != null && content.mountable() != null);
    }

    Set<String> existingVms() {
        return Set.copyOf(picture.index().vmsOf(wanted.deployment()));
    }

    public List<VmChange> changes() {
        return plan.changes();
    }

    Change<Void> change(String id) {
        String deployment = wanted.deployment();
        Change<Void> claims = plan.claims(picture);
        List<Compare> when = new ArrayList<>(claims.when());
        Stream.of(Kind.DEPLOYMENTS, Kind.RESTORES, Kind.ROLLOUTS)
                .forEach(kind -> when.add(picture.unchanged(kind, deployment)));
        when.add(picture.unchanged(Kind.DEPLOYMENT_SNAPSHOTS, wanted.snapshot()));
        List<Op> then = new ArrayList<>(claims.then());
        NavigableMap<Integer, Revision> history = Revision.all(picture, deployment);
        int revision = history.isEmpty() ? 1 : history.lastKey() + 1;
        List<String> vms = wanted.vms().stream().map(vm -> vm.spec().name()).toList();
        List<String> fenced = new ArrayList<>();
        for (DeploymentPlan.Step step : plan.steps()) {
            String vm = step.vm();
            when.addAll(List.of(picture.unchanged(Kind.VMS, vm), picture.unchanged(Kind.PLACEMENTS, vm)));
            then.addAll(List.of(Kind.GUARDS.delete(vm), Kind.PLACEMENTS.put(vm, step.place())));
            if (vms.contains(vm)) {
                then.add(Kind.VMS.put(
                        vm, step.entry().running(VmRevision.of(revision).changing(0, List.of("restore"), true))));
            }
            if (picture.failsOver(step.entry()) && (step.before() == null || picture.failsOver(step.before()))) {
                fenced.add(vm);
            }
        }
        Picture claimed = picture.with(then);
        then.add(addressSwap(claimed));
        wanted.volumes().forEach((name, content) -> {
            when.add(picture.unchanged(Kind.VOLUMES, name));
            then.add(Kind.VOLUMES.put(name, volumeEntry(claimed, name, content)));
        });
        then.add(new DeploymentEntry(vms.size(), wanted.maxUnavailable()).put(deployment));
        then.addAll(Rollout.addRevision(picture, deployment, revision, wanted.file()));
        then.add(Kind.ROLLOUTS.delete(deployment));
        then.addAll(DeploymentStatus.deleteSteps(picture, deployment));
        if (wanted.file().overridesOrNone().cloned() != null) {
            CloneEntry cloned = Optional.ofNullable(wanted.cloned())
                    .or(() -> picture.find(Kind.CLONES, deployment))
                    .orElseGet(() -> new CloneEntry(wanted.snapshot(), null, null, null, Set.of(), Set.of()));
            then.add(Kind.CLONES.put(deployment, cloned.creating(picture, wanted.vms())));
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
        return new Change<>(when, then, null);
    }

    /** A new volume gets its content as its origin. One that no VM of the snapshot mounts exists already. */
    private VolumeEntry volumeEntry(Picture claimed, String name, VolumeSnapshot content) {
        VolumeEntry volume = restored(claimed.volumes().get(name), content);
        return picture.volumes().containsKey(name)
                ? volume
                : new VolumeEntry(volume.host(), volume.sizeMib(), content.content())
                        .withMountable(volume.mountable() != null)
                        .withId(volume.id())
                        .withOwner(volume.owner());
    }

    private Op addressSwap(Picture claimed) {
        Map<Integer, Integer> seen = new HashMap<>();
        wanted.addresses().forEach((vm, guest) -> NetworkMember.find(claimed, vm)
                .ifPresent(member -> seen.put(member.address(), Subnet.parseAddress(guest))));
        // A backup may come from a cluster with another subnet.
        seen.values().removeIf(guest -> !ClusterSubnet.of(picture).isForVm(guest));
        AddressSwap swap = AddressSwap.of(seen);
        return swap.equals(AddressSwap.NONE)
                ? Kind.ADDRESS_SWAPS.delete(wanted.deployment())
                : Kind.ADDRESS_SWAPS.put(wanted.deployment(), swap);
    }
}
