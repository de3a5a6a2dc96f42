package dev.stardust.vm.catalog;

import dev.stardust.vm.spec.VolumeMount;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * Marks a deployment as a clone, under the cluster state key {@code clones/NAME}. Internal: not part of the supported API.
 *
 * @param snapshot the name of the snapshot that it started from, which may have been removed
 * @param expires when it is removed, ISO 8601; null for never
 * @param idleS it sleeps after this many seconds without outside traffic; null for never
 * @param volumes the volumes that were created for it, and are removed with it
 * @param networks the same for networks
 */
public record CloneEntry(String snapshot, String expires, Integer idleS, Set<String> volumes, Set<String> networks) {
    public CloneEntry {
        volumes = Collections.unmodifiableSet(new TreeSet<>(volumes));
        networks = Collections.unmodifiableSet(new TreeSet<>(networks));
    }

    /** Returns this entry with the volumes and networks that a deploy of these VMs creates. */
    public CloneEntry creating(Picture picture, List<VmEntry> vms) {
        Set<String> allVolumes = new TreeSet<>(volumes);
        Set<String> allNetworks = new TreeSet<>(networks);
        for (VmEntry vm : vms) {
            vm.spec().extras().volumes().stream()
                    .map(VolumeMount::name)
                    .filter(name -> !picture.volumes().containsKey(name))
                    .forEach(allVolumes::add);
            vm.spec().clusterInterface().stream()
                    .flatMap(cluster -> cluster.networks().stream())
                    .filter(name -> picture.find(Kind.NETWORKS, name).isEmpty())
                    .forEach(allNetworks::add);
        }
        return new CloneEntry(snapshot, expires, idleS, allVolumes, allNetworks);
    }
}
