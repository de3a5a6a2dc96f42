package dev.stardust.scheduler.deploy;

import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.network.HttpRoute;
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
    private final Map<String, String> groupOfAddress = new HashMap<>();
    private final Set<String> written = new HashSet<>();

    /** @param wanted the VMs that the deploy starts */
    public Successors(List<VmEntry> wanted) {
        for (VmEntry vm : wanted) {
            addressesOf(vm).forEach(address -> groupOfAddress.put(address, vm.replicaGroupOrGuess()));
            vm.spec().extras().volumes().stream()
                    .filter(volume -> !volume.readOnly())
                    .forEach(volume -> written.add(volume.name()));
        }
    }

    /** Returns the published ports and the HTTP routes. */
    private static Stream<String> addressesOf(VmEntry vm) {
        return Stream.concat(
                vm.spec().clusterInterface().stream()
                        .flatMap(cluster -> cluster.ports().stream())
                        .map(PublishedPort::key),
                vm.ruled().http().stream().flatMap(HttpRoute::addresses));
    }

    /** Whether another entry has one of the VM's ports or routes, or another VM writes to one of its volumes. */
    public boolean replace(VmEntry vm) {
        return addressesOf(vm).map(groupOfAddress::get).anyMatch(group -> group != null && !vm.belongsTo(Set.of(group)))
                || vm.spec().extras().volumes().stream().map(VolumeMount::name).anyMatch(written::contains);
    }
}
