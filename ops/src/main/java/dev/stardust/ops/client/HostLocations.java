package dev.stardust.ops.client;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.client.StardustException.Code;
import java.io.IOException;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

/** The addresses of the cluster's hosts, as this machine sees them. */
final class HostLocations {
    private final Map<String, InetAddress> byName = new LinkedHashMap<>();

    private HostLocations() {}

    /** Reads the hosts that are not dead. */
    static HostLocations read(NodeApi api, Deadline deadline) {
        HostLocations hosts = new HostLocations();
        for (JsonNode host : api.send("GET", "/nodes", null, deadline)) {
            if (!host.path("state").asText().equals("dead")) {
                InetAddress address = resolve(host.path("address").asText());
                // Hosts with a loopback address all share the machine of the node that this client uses.
                hosts.byName.put(
                        host.path("name").asText(), address.isLoopbackAddress() ? resolve(api.address()) : address);
            }
        }
        return hosts;
    }

    /** Returns the name of a host on this machine. */
    Optional<String> local() {
        return byName.keySet().stream()
                .filter(name -> isLocal(byName.get(name)))
                .findFirst();
    }

    /** Returns the address of a port of a VM on that host, or null if the port is on the loopback of another machine. */
    InetAddress reach(String host, PublishedPort port) {
        InetAddress vmHost = byName.get(host);
        if (vmHost == null) {
            throw new StardustException(Code.CONFLICT, "the VM's host " + host + " is dead: see 'stardust node ls'");
        }
        InetAddress listener = resolve(port.address() + ":" + port.hostPort());
        if (!listener.isLoopbackAddress()) {
            return listener.isAnyLocalAddress() ? vmHost : listener;
        }
        return isLocal(vmHost) || (port.mode().equals("cluster") && local().isPresent()) ? listener : null;
    }

    private static InetAddress resolve(String hostAndPort) {
        try {
            return InetAddress.getByName(hostAndPort.replaceFirst(":[0-9]+$", ""));
        } catch (IOException e) {
            throw new StardustException(
                    Code.UNREACHABLE, "cannot resolve " + hostAndPort + ": check this machine's name servers", e);
        }
    }

    /** Whether the address belongs to this machine. */
    static boolean isLocal(InetAddress address) {
        try {
            return address.isLoopbackAddress()
                    || address.isAnyLocalAddress()
                    || NetworkInterface.getByInetAddress(address) != null;
        } catch (IOException e) {
            throw new StardustException(Code.INTERNAL, "cannot list this machine's addresses: " + e.getMessage(), e);
        }
    }
}
