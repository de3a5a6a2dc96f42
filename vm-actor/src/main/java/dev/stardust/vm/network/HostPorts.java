package dev.stardust.vm.network;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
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
                    InetSocketAddress guest = new InetSocketAddress(Subnet.text(nic.ip()), port.guestPort());
                    opened.add(port.isUdp() ? new UdpRelay(at, guest) : new TcpRelay(at, guest));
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

    synchronized void close(GuestNic nic) {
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
