package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.chunk.manifest.Sha256;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * A host's part of the cluster network, under the cluster state key {@code routers/HOST}.
 *
 * @param slot its position in {@link ClusterSubnet#hostRange}
 * @param address the host's IPv4 address; null if it has none
 * @param port the UDP port of its tunnel
 * @param mtu the largest IP packet that it can send to other hosts
 * @param publicKey its WireGuard key; null if its tunnel is not encrypted
 * @param problem why it takes no further members, or null
 * @param busyPorts the published ports that another program uses on the host
 * @param lacksTunnel whether the problem also cuts it off from the other hosts
 * @param proxy the state of its proxy; null while it has not seen the ingress enabled
 */
public record RouterEntry(
        int slot,
        String address,
        int port,
        int mtu,
        String publicKey,
        String problem,
        List<String> busyPorts,
        boolean lacksTunnel,
        @JsonInclude(JsonInclude.Include.NON_NULL) Proxy proxy) {
    public RouterEntry {
        busyPorts = busyPorts == null ? List.of() : List.copyOf(busyPorts);
    }

    public RouterEntry withProxy(Proxy state) {
        return new RouterEntry(slot, address, port, mtu, publicKey, problem, busyPorts, lacksTunnel, state);
    }

    /**
     * The state of a host's proxy.
     *
     * @param problem why it does not serve all routes, with the remedy; or null
     * @param thumbprint the thumbprint with which it answers HTTP-01 challenges, or null
     * @param certificates the {@link #digest} of the certificates that it serves; null if it is not running
     */
    public record Proxy(String problem, String thumbprint, String certificates) {
        /** Returns the hash of the serial numbers of certificates, which are given by id. */
        public static String digest(Map<String, String> serials) {
            return Sha256.of(new TreeMap<>(serials).toString());
        }

        /** Returns whether the proxy serves exactly the certificates of the cluster state. */
        public boolean servesCertificatesOf(ClusterState state) {
            Map<String, String> serials = new TreeMap<>();
            state.all(Kind.CERTIFICATES).forEach((id, certificate) -> serials.put(id, certificate.serial()));
            return digest(serials).equals(certificates);
        }
    }
}
