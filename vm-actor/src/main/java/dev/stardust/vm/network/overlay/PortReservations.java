package dev.stardust.vm.network.overlay;

import dev.stardust.vm.network.BusyPorts;
import dev.stardust.vm.network.PidFile;
import dev.stardust.vm.spec.network.PortForward;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.nio.channels.DatagramChannel;
import java.nio.channels.NetworkChannel;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a socket on each published port, so that the firewall never takes a port from a program of the host. Nodes on
 * one machine share the sockets.
 */
final class PortReservations {
    private static final Logger LOG = LoggerFactory.getLogger(PortReservations.class);
    private static final Pattern OWNER = Pattern.compile("pid=([0-9]+)");

    private final Map<PortForward, NetworkChannel> held = new HashMap<>();

    /** Returns the host's side of a mapping, which replicas have in common. */
    static PortForward listener(PortForward port) {
        return new PortForward(
                port.hostPort(), port.hostPort(), port.everywhere() ? null : port.address(), port.protocol());
    }

    /** Holds these {@link #listener}s and no others. Returns why some cannot be opened, by port. */
    Map<PortForward, String> hold(Collection<PortForward> ports) {
        for (PortForward port : List.copyOf(held.keySet())) {
            if (!ports.contains(port)) {
                close(held.remove(port));
            }
        }
        Map<PortForward, String> busy = new HashMap<>();
        for (PortForward port : ports) {
            try {
                if (!held.containsKey(port) && isLocal(port)) {
                    held.put(port, open(port));
                }
            } catch (IOException e) {
                busy.put(port, e.getMessage());
            }
        }
        return busy;
    }

    /** A port that names one host's address is published only on that host. */
    private static boolean isLocal(PortForward port) throws IOException {
        return port.everywhere()
                || port.onlyLoopback()
                || NetworkInterface.getByInetAddress(InetAddress.getByName(port.address())) != null;
    }

    private static NetworkChannel open(PortForward port) throws IOException {
        // A server such as HAProxy would also share its port.
        Optional<String> busy = BusyPorts.probe(port, BusyPorts.address(port));
        if (busy.isPresent() && !isHeldByNodesOnly(port)) {
            throw new IOException(busy.get());
        }
        NetworkChannel socket = port.isUdp()
                ? DatagramChannel.open(StandardProtocolFamily.INET)
                : ServerSocketChannel.open(StandardProtocolFamily.INET);
        try {
            return socket.setOption(StandardSocketOptions.SO_REUSEPORT, true)
                    .bind(new InetSocketAddress(BusyPorts.address(port), port.hostPort()));
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    private static boolean isHeldByNodesOnly(PortForward port) {
        String sockets = Links.HOST.run("ss", "-Hlnp", port.isUdp() ? "-u" : "-t", "sport", "=", ":" + port.hostPort());
        return OWNER.matcher(sockets)
                .results()
                .allMatch(owner -> PidFile.commandLine(Long.parseLong(owner.group(1))).stream()
                        .anyMatch(argument -> argument.startsWith("dev.stardust.")));
    }

    /** Resets the connections that arrived while the firewall had no rule for their port. They would wait forever. */
    void resetStrayConnections() {
        for (NetworkChannel socket : held.values()) {
            if (socket instanceof ServerSocketChannel server) {
                try {
                    server.configureBlocking(false);
                    for (SocketChannel stray; (stray = server.accept()) != null; ) {
                        try (SocketChannel closed = stray) {
                            closed.setOption(StandardSocketOptions.SO_LINGER, 0);
                        }
                    }
                } catch (IOException e) {
                    LOG.debug("cannot reset a stray connection, will retry: {}", e.getMessage());
                }
            }
        }
    }

    private static void close(NetworkChannel socket) {
        try {
            socket.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the ports that are held, in a stable order. */
    Collection<PortForward> held() {
        Map<String, PortForward> sorted = new TreeMap<>();
        held.keySet().forEach(port -> sorted.put(port.toString(), port));
        return sorted.values();
    }
}
