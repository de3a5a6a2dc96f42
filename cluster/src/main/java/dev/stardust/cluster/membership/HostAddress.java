package dev.stardust.cluster.membership;

import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import org.apache.pekko.actor.Address;

/**
 * The network address and ports of a host.
 *
 * @param host the host name or IP address
 * @param httpPort the TCP port of the HTTP API
 * @param arteryPort the TCP port for actor messages (Pekko)
 * @param raftPort the TCP port for the cluster state (Raft)
 * @param aeronPort the UDP port for bulk data streams (Aeron)
 */
@JsonIgnoreProperties(ignoreUnknown = true)
public record HostAddress(String host, int httpPort, int arteryPort, int raftPort, int aeronPort) {
    /** The name of every actor system in a cluster. It is part of each actor's address. */
    public static final String SYSTEM = "stardust";

    public HostAddress {
        if (host == null || host.isEmpty()) {
            throw new IllegalArgumentException("a host address needs a host name or IP address");
        }
        check("HTTP", httpPort);
        check("Artery", arteryPort);
        check("Raft", raftPort);
        check("Aeron", aeronPort);
    }

    private static void check(String what, int port) {
        if (port < 1 || port > 65_535) {
            throw new IllegalArgumentException(what + " port " + port + " is not within 1..65535");
        }
    }

    /** Derives a node's ports from its {@code --port-base}. */
    public static HostAddress ofPortBase(String host, int portBase) {
        return new HostAddress(host, portBase, portBase + 1, portBase + 2, portBase + 3);
    }

    /** {@code host:port} of the Raft peer. */
    public String raft() {
        return host + ":" + raftPort;
    }

    /** Address of the host's actor system. */
    public Address artery() {
        return new Address("pekko", SYSTEM, host, arteryPort);
    }
}
