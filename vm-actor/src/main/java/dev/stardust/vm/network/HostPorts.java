package dev.stardust.vm.network;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Relays published ports from the host's loopback addresses to guests on the NAT bridge, in user space.
 *
 * <p>The kernel forwards loopback traffic only with {@code route_localnet}. That setting would expose the host's
 * loopback services to guests whenever the firewall rules are flushed.
 */
final class HostPorts implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HostPorts.class);
    private static final int STACK_BYTES = 256 << 10;
    private static final long REST_MS = 10;

    private final Map<GuestNic, List<Closeable>> relays = new HashMap<>();

    /** The relays at the gateway's address, which receive the traffic from other hosts while a VM sleeps. */
    private final Map<GuestNic, Map<PortForward, Integer>> detours = new HashMap<>();

    private final Set<GuestNic> diverted = new HashSet<>();
    private final Function<String, PortGate> gates;

    HostPorts(Function<String, PortGate> gates) {
        this.gates = gates;
    }

    /**
     * Opens the ports of one interface.
     *
     * @param all whether failing to open a port with an explicit address is an error; other failures are only
     *     logged
     * @throws NetworkException on such an error; no port stays open
     */
    synchronized void open(GuestNic nic, boolean all) {
        if (relays.containsKey(nic)) {
            return;
        }
        List<Closeable> opened = new ArrayList<>();
        relays.put(nic, opened);
        for (PortForward port : nic.ports()) {
            String address = port.everywhere() ? "127.0.0.1" : port.address();
            try {
                if (port.everywhere() || port.onlyLoopback()) {
                    InetSocketAddress at = new InetSocketAddress(address, port.hostPort());
                    opened.add(relay(nic, port, at));
                } else if (NetworkInterface.getByInetAddress(InetAddress.getByName(address)) == null) {
                    // nftables forwards these ports and would accept any address, so validate it here.
                    throw new SocketException("this host has no such address");
                }
            } catch (IOException e) {
                String what = "cannot publish port " + port.hostPort() + " at " + address + " for VM " + nic.vm() + ": "
                        + e.getMessage();
                if (all && port.address() != null) {
                    close(nic);
                    throw new NetworkException(
                            what + ": choose another port or address, or stop the program that uses it", e);
                }
                LOG.warn("{}; the VM's other ports are not affected", what);
            }
        }
    }

    private Relay relay(GuestNic nic, PortForward port, InetSocketAddress at) throws IOException {
        InetSocketAddress guest = new InetSocketAddress(Subnet.text(nic.ip()), port.guestPort());
        return Relay.open(port, at, () -> guest, gates.apply(nic.vm()));
    }

    /** Starts or stops diverting the ports that the kernel forwards. Returns whether any {@link #destination} changes. */
    synchronized boolean divert(GuestNic nic, boolean on) throws IOException {
        if (!on) {
            return diverted.remove(nic); // The relays stay open for the connections that use them.
        }
        open(nic, false);
        Map<PortForward, Integer> known = detours.computeIfAbsent(nic, first -> new HashMap<>());
        for (PortForward port : nic.ports()) {
            if (!port.onlyLoopback() && !known.containsKey(port)) {
                Relay relay = relay(nic, port, new InetSocketAddress(nic.gateway(), 0));
                relays.get(nic).add(relay);
                known.put(port, relay.localPort());
            }
        }
        return !known.isEmpty() && diverted.add(nic);
    }

    /** Returns the address and port to which the kernel forwards a published port. */
    synchronized String destination(GuestNic nic, PortForward port) {
        return diverted.contains(nic)
                ? nic.gateway() + ":" + detours.get(nic).get(port)
                : Subnet.text(nic.ip()) + ":" + port.guestPort();
    }

    synchronized void close(GuestNic nic) {
        diverted.remove(nic);
        detours.remove(nic);
        for (Closeable relay : relays.getOrDefault(nic, List.of())) {
            try {
                relay.close();
            } catch (IOException e) {
                LOG.warn("cannot close a port of VM {}: {}", nic.vm(), e.toString());
            }
        }
        relays.remove(nic);
    }

    @Override
    public synchronized void close() {
        List.copyOf(relays.keySet()).forEach(this::close);
    }

    /** Creates a relay thread. */
    static Thread thread(Runnable work) {
        Thread thread = new Thread(null, work, "port-relay", STACK_BYTES);
        thread.setDaemon(true);
        return thread;
    }

    /** Sleeps after an error, so that a persistent error does not cause a busy loop. */
    static void backOff() {
        try {
            Thread.sleep(REST_MS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
