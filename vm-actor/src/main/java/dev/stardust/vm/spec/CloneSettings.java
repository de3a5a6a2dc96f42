package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.spec.network.PortForward;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * How a deployment file is changed for a clone or a restored copy, so that it cannot harm the original. All its names also get the
 * copy's prefix.
 *
 * @param originals the deployments that it descends from, whose VM names stay valid as aliases
 * @param egress whether its VMs may reach the outside as the file allows
 * @param ports the host port for each host port in the file
 * @param exposed the ports in the file that the user has mapped; the others listen only on loopback
 * @param restored the state of a copy that was restored from a backup; null for a clone
 * @param previews null for a restored copy, and for a clone that has not been created or deployed with a previews domain
 */
public record CloneSettings(
        List<String> originals,
        boolean egress,
        Map<Integer, Integer> ports,
        Set<Integer> exposed,
        Restored restored,
        @JsonInclude(JsonInclude.Include.NON_NULL) Previews previews) {
    /**
     * How clients reach a clone through the ingress.
     *
     * @param names the clone's host name for each host name in the file
     * @param key the key that a request needs, encrypted with the cluster key; null for a public clone
     * @param keyDigest the SHA-256 hash of the key's text; null for a public clone
     */
    public record Previews(Map<String, String> names, String key, String keyDigest) {
        public Previews {
            names = Collections.unmodifiableMap(new TreeMap<>(names));
        }

        public Previews withNames(Map<String, String> others) {
            return new Previews(others, key, keyDigest);
        }
    }

    /** The states of a deployment that was restored under another name. */
    public enum Restored {
        /** Like a clone, but it runs without the interfaces for which a clone is refused. */
        CONFINED,
        /** It follows its file, but its VMs and volumes keep their prefix, and so their data. */
        UNCONFINED
    }

    private static final String LOOPBACK = "127.0.0.1";

    public CloneSettings {
        originals = List.copyOf(originals);
        ports = Collections.unmodifiableMap(new TreeMap<>(ports));
        exposed = Collections.unmodifiableSet(new TreeSet<>(exposed));
    }

    /** Creates the settings of a copy that gets no routes. */
    public CloneSettings(
            List<String> originals,
            boolean egress,
            Map<Integer, Integer> ports,
            Set<Integer> exposed,
            Restored restored) {
        this(originals, egress, ports, exposed, restored, null);
    }

    /** Returns whether the deployment is kept away from the original, the outside and its scheduled jobs. */
    public boolean confines() {
        return restored != Restored.UNCONFINED;
    }

    public CloneSettings withPreviews(Previews others) {
        return new CloneSettings(originals, egress, ports, exposed, restored, others);
    }

    /** Returns the settings of a restored copy without its confinement. */
    public CloneSettings unconfined() {
        return new CloneSettings(originals, true, Map.of(), Set.of(), Restored.UNCONFINED);
    }

    PortForward mapped(PortForward port) {
        return new PortForward(
                ports.getOrDefault(port.hostPort(), port.hostPort()),
                port.guestPort(),
                exposed.contains(port.hostPort()) ? port.address() : LOOPBACK,
                port.protocol());
    }

    /** Returns the route with the copy's own host names. It has none if the copy has no previews. */
    HttpRoute mapped(HttpRoute route) {
        Map<String, String> names = previews == null ? Map.of() : previews.names();
        return !confines()
                ? route
                : new HttpRoute(
                        route.hosts().stream()
                                .filter(names::containsKey)
                                .map(names::get)
                                .distinct()
                                .toList(),
                        route.path(),
                        route.port());
    }

    VmSpec confined(VmSpec vm, String prefix, FieldReader entry) {
        if (!confines()) {
            return vm;
        }
        if (restored == null && vm.networks().stream().anyMatch(network -> network.cluster() == null)) {
            entry.error(
                    "networks",
                    "a clone cannot use NAT or a bridge, through which it would reach the original: put the VM on a cluster network with 'network: NAME'");
            return vm;
        }
        return vm.toBuilder()
                .networks(vm.networks().stream()
                        .filter(network -> network.cluster() != null)
                        .map(network -> confined(network, vm, prefix))
                        .toList())
                .extras(vm.extras().withDirectories(readOnly(vm.extras().folders())))
                .build();
    }

    public static List<BindMount> readOnly(List<BindMount> folders) {
        return folders.stream().map(BindMount::asReadOnly).toList();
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
                        egress ? own.egress() : List.of(),
                        List.of()));
    }
}
