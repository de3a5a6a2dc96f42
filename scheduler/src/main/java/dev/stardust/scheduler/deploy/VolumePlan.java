package dev.stardust.scheduler.deploy;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.placement.PlacementRequest;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.MountableVolumes;
import dev.stardust.vm.state.MoveEntry;
import dev.stardust.vm.state.ReadOnlyCopy;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.state.VolumeOwner;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Plans the volumes of a deploy: checks their sizes, and determines which volumes are created on which hosts. Has no
 * side effects.
 */
public final class VolumePlan {
    private final ClusterState clusterState;
    private final Map<String, VolumeEntry> there;
    private final Map<String, Integer> sizesMib = new TreeMap<>();
    private final List<VmEntry> vms = new ArrayList<>();

    /** By volume, the VMs that must run on its host. */
    private final Map<String, Group> groups = new HashMap<>();

    /** VMs that are connected through their volumes. */
    private static final class Group {
        final Set<String> volumes = new HashSet<>();

        /** The name of the host to which one of the new VMs is pinned, or empty. */
        String host = "";
    }

    /**
     * Plans the volumes of the {@code wanted} VMs.
     *
     * @param back whether the VMs are being restored. Volumes may have grown since the snapshot; those that are
     *     also restored get their earlier size.
     * @throws ClusterException CONFLICT if a VM specifies a different size than its volume has
     */
    public VolumePlan(ClusterState clusterState, List<VmEntry> wanted, boolean back) {
        this.clusterState = clusterState;
        there = clusterState.volumes();
        wanted.stream()
                .flatMap(vm -> vm.spec().extras().volumes().stream())
                .map(VolumeMount::name)
                .filter(there::containsKey)
                .forEach(name -> sizesMib.put(name, there.get(name).sizeMib()));
        wanted.forEach(vm -> takeSizes(vm, back));
        wanted.forEach(vm -> vms.add(sized(vm)));
        wanted.forEach(this::addToGroup);
    }

    private void addToGroup(VmEntry vm) {
        List<Group> connected = namesOf(vm).stream()
                .map(volume -> groups.computeIfAbsent(volume, name -> {
                    Group own = new Group();
                    own.volumes.add(name);
                    return own;
                }))
                .distinct()
                .sorted(Comparator.comparingInt(group -> -group.volumes.size()))
                .toList();
        String pinned = clusterState.vms().containsKey(vm.spec().name()) ? "" : vm.host();
        for (Group other : connected) {
            Group largest = connected.get(0);
            largest.host = Stream.of(largest.host, other.host, pinned)
                    .filter(host -> !host.isEmpty())
                    .findFirst()
                    .orElse("");
            if (!other.equals(largest)) {
                largest.volumes.addAll(other.volumes);
                other.volumes.forEach(volume -> groups.put(volume, largest));
            }
        }
    }

    /** Returns the names of a VM's volumes. */
    public static Set<String> namesOf(VmEntry vm) {
        return vm.spec().extras().volumes().stream().map(VolumeMount::name).collect(Collectors.toSet());
    }

    /** Ties a new VM to the host of all volumes that are connected to its own, such as through a job that prepares two of them. */
    public PlacementRequest bound(VmEntry vm, PlacementRequest demand) {
        Group group = namesOf(vm).stream().findAny().map(groups::get).orElseGet(Group::new);
        return demand.bound(vm.host().isEmpty() ? group.host : vm.host(), group.volumes);
    }

    /** Whether a VM is placed after those whose host it should get. A job follows the services that use its volumes. */
    public static boolean followsOthers(VmEntry vm) {
        return vm.ruled().with() != null
                || (vm.ruled().has(Startup.Role.JOB) && !namesOf(vm).isEmpty());
    }

    private void takeSizes(VmEntry vm, boolean back) {
        for (VolumeMount volume : vm.spec().extras().volumes()) {
            requireFilled(volume.name());
            int wanted = volume.sizeMib();
            if (wanted == 0) {
                continue;
            }
            int has = sizesMib.computeIfAbsent(volume.name(), name -> wanted);
            if (back && volume.rollsBack()) {
                if (wanted < has) {
                    requireAlone(vm.spec().name(), volume);
                }
                sizesMib.put(volume.name(), wanted);
            } else if (has != wanted && !back && !hasGrown(vm, volume)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "VM " + vm.spec().name() + " specifies " + wanted + " MiB for volume " + volume.name()
                                + ", but the volume has " + has + " MiB: omit the size"
                                + (wanted > has ? ", or enlarge the volume with 'stardust volume resize'" : ""));
            }
        }
    }

    /** A stored revision cannot be edited, so it must stay usable after 'volume resize'. */
    private boolean hasGrown(VmEntry vm, VolumeMount volume) {
        return !vm.deployment().isEmpty()
                && there.containsKey(volume.name())
                && there.get(volume.name()).sizeMib() > volume.sizeMib();
    }

    private void requireFilled(String volume) {
        clusterState.usersOf(volume).stream()
                .filter(vm -> clusterState.goingTo(vm).isPresent())
                .findFirst()
                .ifPresent(vm -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "volume " + volume + " is being migrated with VM " + vm
                                    + ": wait for the migration to finish");
                });
        ReadOnlyCopy.requireNone(clusterState, volume);
        if (clusterState.goingTo(MoveEntry.nameOfVolume(volume)).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "volume " + volume + " is moving to another host: wait for the move to finish");
        }
        if (there.containsKey(volume) && there.get(volume).unfilled() != null) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "volume " + volume
                            + " is not ready: its data has not been copied yet. If the copy was interrupted, retry it"
                            + " with 'stardust volume reset " + volume + "'");
        }
    }

    private void requireAlone(String vm, VolumeMount volume) {
        clusterState.usersOf(volume.name()).stream()
                .filter(other -> !other.equals(vm))
                .findFirst()
                .ifPresent(other -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "the restore would shrink volume " + volume.name() + " to " + volume.sizeMib()
                                    + " MiB, but VM " + other
                                    + " also uses it. Detach the volume from that VM first with 'stardust device rm'");
                });
    }

    private VmEntry sized(VmEntry vm) {
        List<VolumeMount> sized = vm.spec().extras().volumes().stream()
                .map(volume -> volume.sized(sizeMib(volume.name())))
                .map(this::withDurability)
                .toList();
        return vm.with(vm.spec().withVolumes(sized));
    }

    /** A replicated volume stays replicated, whatever the VM that writes to it specifies. */
    private VolumeMount withDurability(VolumeMount mount) {
        VolumeEntry volume = there.get(mount.name());
        return volume == null
                        || mount.readOnly()
                        || (volume.replicated() == null && !DiskReplicas.exists(clusterState, mount.name()))
                ? mount
                : mount.withReplicas();
    }

    private int sizeMib(String volume) {
        return sizesMib.getOrDefault(volume, VolumeMount.DEFAULT_SIZE_MIB);
    }

    /** Returns the VMs with the size of each volume filled in. */
    public List<VmEntry> vms() {
        return vms;
    }

    /**
     * Returns the existing and new volumes of the VMs.
     *
     * @param hostOf returns the id of the host for the VM at an index
     */
    public Map<String, VolumeEntry> used(IntFunction<String> hostOf) {
        Map<String, VolumeEntry> used = new TreeMap<>();
        for (int i = 0; i < vms.size(); i++) {
            String deployment = vms.get(i).deployment();
            for (VolumeMount volume : vms.get(i).spec().extras().volumes()) {
                ResolvedSpec user = vms.get(i).spec();
                VolumeEntry made = MountableVolumes.newVolume(hostOf.apply(i), user, volume);
                used.putIfAbsent(
                        volume.name(), there.getOrDefault(volume.name(), made).sized(volume.sizeMib()));
                used.compute(
                        volume.name(),
                        (name, entry) -> VolumeOwner.usedBy(
                                clusterState, deployment, name, MountableVolumes.usedBy(user, volume, entry)));
            }
        }
        return used;
    }
}
