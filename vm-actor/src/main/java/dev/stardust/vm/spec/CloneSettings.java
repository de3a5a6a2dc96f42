package dev.stardust.vm.spec;

import dev.stardust.vm.network.ClusterInterface;
import dev.stardust.vm.network.PortForward;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * How a deployment file is changed for a clone, so that it cannot harm the original. All its names also get the clone's prefix.
 * Internal: not part of the supported API.
 *
 * @param originals the deployments that it descends from, whose VM names stay valid as aliases
 * @param egress whether its VMs may reach the outside as the file allows
 * @param ports the host port for each host port in the file
 * @param exposed the ports in the file that the user has mapped; the others listen only on loopback
 */
public record CloneSettings(List<String> originals, boolean egress, Map<Integer, Integer> ports, Set<Integer> exposed) {
    private static final String LOOPBACK = "127.0.0.1";

    public CloneSettings {
        originals = List.copyOf(originals);
        ports = Collections.unmodifiableMap(new TreeMap<>(ports));
        exposed = Collections.unmodifiableSet(new TreeSet<>(exposed));
    }

    PortForward mapped(PortForward port) {
        return new PortForward(
                ports.getOrDefault(port.hostPort(), port.hostPort()),
                port.guestPort(),
                exposed.contains(port.hostPort()) ? port.address() : LOOPBACK,
                port.protocol());
    }

    VmSpec confined(VmSpec vm, String prefix, FieldReader entry) {
        if (vm.networks().stream().anyMatch(network -> network.cluster() == null)) {
            entry.error(
                    "networks",
                    "a clone cannot use NAT or a bridge, through which it would reach the original: put the VM on a cluster network with 'network: NAME'");
            return vm;
        }
        return vm.toBuilder()
                .networks(vm.networks().stream()
                        .map(network -> confined(network, vm, prefix))
                        .toList())
                .extras(vm.extras().withFolders(readOnly(vm.extras().folders())))
                .build();
    }

    public static List<FolderMount> readOnly(List<FolderMount> folders) {
        return folders.stream()
                .map(mount -> new FolderMount(mount.folder(), mount.path(), true))
                .toList();
    }

    private VmSpec.Network confined(VmSpec.Network network, VmSpec vm, String prefix) {
        ClusterInterface own = network.cluster();
        Stream<String> formerNames = originals.stream()
                .flatMap(original -> Stream.of(vm.name(), vm.replicaGroup())
                        .map(name -> original + "-" + name.substring(prefix.length())))
                .filter(ClusterInterface.DNS_NAME.asMatchPredicate());
        return new VmSpec.Network(
                null,
                network.mac(),
                network.mtu(),
                network.limitMbits(),
                network.ports(),
                new ClusterInterface(
                        own.networks(),
                        Stream.concat(own.names().stream(), formerNames)
                                .distinct()
                                .toList(),
                        own.prefix(),
                        own.ports(),
                        egress ? own.egress() : List.of()));
    }
}
