package dev.stardust.vm.state;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * An unfinished restore or clone of a deployment, under the cluster state key {@code restores/NAME}. The VMs' entries already
 * describe its result. Each phase can be repeated, so the next leader finishes it.
 *
 * @param id the id by which clients follow it
 * @param snapshot the name of the {@link DeploymentSnapshot}
 * @param vms the VMs of the snapshot; the deployment's others are only stopped
 * @param started those of them that are started
 * @param fenced the VMs that are certain not to run once their host has lost its lease
 * @param volumes the new content of each volume
 */
public record RestoreEntry(
        String id,
        String snapshot,
        Phase phase,
        List<String> vms,
        List<String> started,
        List<String> fenced,
        Map<String, VolumeSnapshot> volumes) {
    public RestoreEntry {
        vms = List.copyOf(vms);
        started = List.copyOf(started);
        fenced = List.copyOf(fenced);
        volumes = Collections.unmodifiableMap(new TreeMap<>(volumes));
    }

    /** The phases, in order. */
    public enum Phase {
        /** All VMs are stopped, and then their disks and volumes are replaced. No VM fails over. */
        RESETTING,
        STARTING,
        /** The resetting has failed. The VMs stay locked until another restore, because some may have their old disks. */
        FAILED
    }

    public RestoreEntry in(Phase next) {
        return new RestoreEntry(id, snapshot, next, vms, started, fenced, volumes);
    }

    public boolean hasFailed() {
        return phase == Phase.FAILED;
    }

    /** Returns the restore that a VM's deployment is in. */
    public static Optional<RestoreEntry> of(ClusterState state, String vm) {
        return state.find(Kind.VMS, vm).flatMap(entry -> state.find(Kind.RESTORES, entry.deployment()));
    }

    /** Whether a VM's disks may still hold the data from before a restore. */
    public static boolean isResetting(ClusterState state, String vm) {
        return of(state, vm).filter(restore -> restore.phase != Phase.STARTING).isPresent();
    }
}
