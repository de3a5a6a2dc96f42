package dev.stardust.vm.spec.network;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
import java.util.List;
import java.util.Objects;

/**
 * A port that a VM on a cluster network publishes.
 *
 * @param hostMode whether it answers only on the VM's own host, and keeps the client's address
 */
@RunsIn(NODE)
public record PublishedPort(PortForward port, boolean hostMode) {
    private static final String HOST_MODE = ",mode=host";

    public PublishedPort {
        Objects.requireNonNull(port, "port");
    }

    /**
     * Parses a mapping of {@link PortForward#parse}, optionally followed by {@code ,mode=host}.
     *
     * @throws IllegalArgumentException with a message for the user
     */
    public static List<PublishedPort> parse(String text) {
        boolean host = text.strip().endsWith(HOST_MODE);
        return PortForward.parse(text.strip().replaceFirst(",mode=(host|cluster)$", "")).stream()
                .map(port -> new PublishedPort(port, host))
                .toList();
    }

    /** Returns the host port, such as {@code 53/udp}. A cluster can publish it only once, whatever the address. */
    public String key() {
        return key(port);
    }

    /** Returns the {@link #key()} of any mapping. */
    public static String key(PortForward port) {
        return port.hostPort() + (port.isUdp() ? "/udp" : "");
    }

    /** Returns the form that {@link #parse} accepts. */
    @Override
    public String toString() {
        return port + (hostMode ? HOST_MODE : "");
    }
}
