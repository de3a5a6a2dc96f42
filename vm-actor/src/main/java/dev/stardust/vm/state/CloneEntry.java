package dev.stardust.vm.state;

import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.spec.VolumeMount;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/**
 * Marks a deployment as a clone or a restored copy, under the cluster state key {@code clones/NAME}. Its revisions have its
 * {@link CloneSettings}.
 *
 * @param snapshot the name of the snapshot that it started from, which may have been removed; for a restored copy, the original deployment
 * @param expires when it is removed, ISO 8601; null for never
 * @param ttlS the time to live, which a restore from a backup starts again; null without one, or if 0.4 wrote the entry
 * @param idleS it sleeps after this many seconds without outside traffic; null for never
 * @param volumes the volumes that were created for it, and are removed with a clone
 * @param networks the same for networks
 */
public record CloneEntry(
        String snapshot, String expires, Long ttlS, Integer idleS, Set<String> volumes, Set<String> networks) {
    public CloneEntry {
        volumes = Collections.unmodifiableSet(new TreeSet<>(volumes));
        networks = Collections.unmodifiableSet(new TreeSet<>(networks));
    }

    /** Returns the current settings of a clone or a restored copy. They are missing until a restore has written its revision. */
    public static Optional<CloneSettings> settingsOf(ClusterState state, String deployment) {
        return state.find(Kind.CLONES, deployment)
                .map(entry -> Revision.all(state, deployment).lastEntry())
                .map(last -> last.getValue().overridesOrNone().cloned());
    }

    /** Returns whether a deployment is a clone, or a restored copy whose confinement has not been lifted. */
    public static boolean isConfined(ClusterState state, String deployment) {
        return state.find(Kind.CLONES, deployment).isPresent()
                && settingsOf(state, deployment).map(CloneSettings::confines).orElse(true);
    }

    /** Returns this entry with a time to live that starts now. */
    public CloneEntry expiringIn(long seconds) {
        String end = Instant.now()
                .plusSeconds(seconds)
                .truncatedTo(ChronoUnit.SECONDS)
                .toString();
        return new CloneEntry(snapshot, end, seconds, idleS, volumes, networks);
    }

    /** Returns this entry with the volumes and networks that a deploy of these VMs creates. */
    public CloneEntry creating(ClusterState state, List<VmEntry> vms) {
        Set<String> allVolumes = new TreeSet<>(volumes);
        Set<String> allNetworks = new TreeSet<>(networks);
        for (VmEntry vm : vms) {
            vm.spec().extras().volumes().stream()
                    .map(VolumeMount::name)
                    .filter(name -> !state.volumes().containsKey(name))
                    .forEach(allVolumes::add);
            vm.spec().clusterInterface().stream()
                    .flatMap(cluster -> cluster.networks().stream())
                    .filter(name -> state.find(Kind.NETWORKS, name).isEmpty())
                    .forEach(allNetworks::add);
        }
        return new CloneEntry(snapshot, expires, ttlS, idleS, allVolumes, allNetworks);
    }
}
