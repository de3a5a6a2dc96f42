package dev.stardust.vm.spec;

import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.PublishedPort;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/** The settings of a deployment file that apply to all of its VMs, and the host ports and routes that its entries have taken. */
final class FileScope {
    /** One transaction claims all routes of a file. */
    private static final int MAX_ROUTES = 250;

    final String deployment;

    /** The start of the names of the file's VMs, networks and volumes; may be empty. */
    final String prefix;

    /** The cluster network that every VM joins, or null. */
    final String network;

    /** The cluster network that takes the place of NAT as the default, or null. */
    final String defaultNetwork;

    /** The spread group of VMs that set none, or null. */
    final String spread;

    /** The default of each VM's {@code recreate}. */
    final boolean recreate;

    /** Whether a host port may be left to the scheduler. A deployment's ports must be the same in each deploy. */
    final boolean allowsFreePorts;

    /** Null unless the deployment is a clone or a restored copy. */
    final CloneSettings cloned;

    final FileServers servers = new FileServers();

    /** See {@link VolumeScopes#external}. */
    final Set<String> externalVolumes = new TreeSet<>();

    /** See {@link DeploymentSpec#networks}. */
    final Set<String> ownNetworks = new TreeSet<>();

    private final Map<Integer, Integer> portOverrides;
    private final Set<Integer> unusedOverrides;
    private final Map<String, Publisher> publishers = new HashMap<>();

    private final Map<String, String> pathOfRoute = new HashMap<>();

    private record Publisher(String path, boolean clusterWide) {}

    FileScope(
            String deployment,
            boolean prefixed,
            String network,
            boolean spreads,
            boolean recreate,
            boolean allowsFreePorts,
            DeployOverrides overrides) {
        this.allowsFreePorts = allowsFreePorts;
        this.recreate = recreate;
        this.deployment = deployment;
        cloned = overrides.cloned();
        this.prefix = prefixed || cloned != null ? deployment + "-" : "";
        this.network = network;
        defaultNetwork = overrides.network();
        this.spread = spreads ? deployment : null;
        portOverrides = overrides.ports();
        unusedOverrides = new TreeSet<>(portOverrides.keySet());
    }

    /** Returns the mapping with the host port that the deploy's options give it. */
    PortForward overridden(PortForward port) {
        unusedOverrides.remove(port.hostPort());
        if (isConfined()) {
            return cloned.mapped(port);
        }
        return port.withHostPort(portOverrides.getOrDefault(port.hostPort(), port.hostPort()));
    }

    /** Returns the prefix of a volume. A copy has its own even of those that the file shares. */
    String prefixOf(boolean own) {
        return own || cloned != null ? prefix : "";
    }

    /** Returns the prefix of a network. A confined copy has its own even of those that the file shares. */
    String prefixOfNetwork(boolean own) {
        return own || isConfined() ? prefix : "";
    }

    private boolean isConfined() {
        return cloned != null && cloned.confines();
    }

    /** Returns the overridden ports that no entry has published. */
    Set<Integer> unusedOverrides() {
        return unusedOverrides;
    }

    /** Notes that an entry takes the requests for a host name and a path prefix. */
    void route(FieldReader route, String address) {
        String first = pathOfRoute.putIfAbsent(address, route.path("hosts"));
        if (first != null) {
            route.error("hosts", address + " is already routed by " + first + ": choose another name or path");
        } else if (pathOfRoute.size() == MAX_ROUTES + 1) {
            route.error("hosts", "a deployment can have at most " + MAX_ROUTES + " pairs of a host name and a path");
        }
    }

    /** Notes that an entry publishes a port. VMs with NAT may repeat a port, because they can run on different hosts. */
    void publish(FieldReader vm, PublishedPort published, boolean clusterWide) {
        if (published.port().wantsFreePort()) {
            return;
        }
        String port = published.key();
        Publisher first = publishers.putIfAbsent(port, new Publisher(vm.path("ports"), clusterWide));
        if (first != null && (clusterWide || first.clusterWide())) {
            vm.error("ports", "port " + port + " is already published by " + first.path() + ": choose another port");
        }
    }
}
