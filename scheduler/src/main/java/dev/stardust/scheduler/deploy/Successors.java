package dev.stardust.scheduler.deploy;

import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.VmEntry;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/** Recognizes the VMs that are no longer in a file and cannot keep running, because another VM takes their place. */
public final class Successors {
    private final Map<String, String> groupOfPort = new HashMap<>();
    private final Set<String> written = new HashSet<>();

    /** @param wanted the VMs that the deploy starts */
    public Successors(List<VmEntry> wanted) {
        for (VmEntry vm : wanted) {
            portsOf(vm).forEach(port -> groupOfPort.put(port, vm.replicaGroupOrGuess()));
            vm.spec().extras().volumes().stream()
                    .filter(volume -> !volume.readOnly())
                    .forEach(volume -> written.add(volume.name()));
        }
    }

    private static Stream<String> portsOf(VmEntry vm) {
        return vm.spec().clusterInterface().stream()
                .flatMap(cluster -> cluster.ports().stream())
                .map(PublishedPort::key);
    }

    /** Whether another entry publishes one of the VM's ports, or another VM writes to one of its volumes. */
    public boolean replace(VmEntry vm) {
        return portsOf(vm).map(groupOfPort::get).anyMatch(group -> group != null && !vm.belongsTo(Set.of(group)))
                || vm.spec().extras().volumes().stream().map(VolumeMount::name).anyMatch(written::contains);
    }
}
