package dev.stardust.vm.state;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;

/**
 * A snapshot of a whole deployment, under the cluster state key {@code deployment-snapshots/NAME@NUMBER}. Its file is in {@link
 * Kind#SNAPSHOT_FILES}, and each VM has an ordinary snapshot.
 *
 * @param request the id of the request that took it
 * @param made the creation time, ISO 8601
 * @param message the user's note, or null
 * @param revision the number of the deployment's revision
 * @param notes what the snapshot lacks, for the user
 * @param pausedMs the time from the first pause until all VMs were told to resume, plus the longest capture
 */
public record DeploymentSnapshot(
        String request,
        String made,
        String message,
        Origin origin,
        int revision,
        List<Member> vms,
        Map<String, VolumeSnapshot> volumes,
        List<String> notes,
        long pausedMs) {
    /** A snapshot is recorded, and restored, in one transaction. */
    public static final int MAX_VMS = 64;

    public DeploymentSnapshot {
        vms = List.copyOf(vms);
        volumes = Collections.unmodifiableMap(new TreeMap<>(volumes));
        notes = List.copyOf(notes);
    }

    /** Why a snapshot was taken. */
    public enum Origin {
        REQUEST,
        SCHEDULE,
        CLONE,
        RESTORE
    }

    /**
     * One VM.
     *
     * @param snapshot the name of its own snapshot
     * @param runs whether it was running, sleeping or paused
     * @param address the address that its guest had on the cluster network, or null
     * @param host the name of the host that it was pinned to, or empty
     */
    public record Member(String vm, String snapshot, boolean runs, String address, String host) {}

    public static String name(String deployment, int number) {
        return deployment + "@" + number;
    }

    /** Returns the deployment of a snapshot's name. A deployment's own name is returned unchanged. */
    public static String deploymentOf(String name) {
        return name.split("@", 2)[0];
    }

    /** Returns the snapshots of a deployment, by number. */
    public static NavigableMap<Integer, DeploymentSnapshot> all(ClusterState state, String deployment) {
        NavigableMap<Integer, DeploymentSnapshot> all = new TreeMap<>();
        for (String name : state.namesUnder(Kind.DEPLOYMENT_SNAPSHOTS, deployment + "@")) {
            all.put(
                    Integer.valueOf(name.substring(deployment.length() + 1)),
                    state.all(Kind.DEPLOYMENT_SNAPSHOTS).get(name));
        }
        return all;
    }

    /** Returns a snapshot, or throws NOT_FOUND. */
    public static DeploymentSnapshot require(ClusterState state, String name) {
        return state.find(Kind.DEPLOYMENT_SNAPSHOTS, name)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "there is no deployment snapshot " + name + ": see 'stardust deployment snapshots'"));
    }

    /** Returns the name of the deployment snapshot to which a VM's snapshot belongs. */
    public static Optional<String> containing(ClusterState state, String vmSnapshot) {
        return state.all(Kind.DEPLOYMENT_SNAPSHOTS).entrySet().stream()
                .filter(each -> each.getValue().vms().stream()
                        .anyMatch(member -> member.snapshot().equals(vmSnapshot)))
                .map(Map.Entry::getKey)
                .findFirst();
    }
}
