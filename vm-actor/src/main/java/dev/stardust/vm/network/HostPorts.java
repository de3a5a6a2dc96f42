package dev.stardust.vm.network;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.Subnet;
import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Listens on the published ports of guests on the NAT bridge. A NAT rule would silently take a port from a program of
 * the host, so the kernel forwards only ports that this class holds.
 *
 * <p>Loopback traffic is relayed in user space, because the kernel forwards it only with {@code route_localnet}. That
 * setting would expose the host's loopback services to guests whenever the firewall rules are flushed.
 */
final class HostPorts implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(HostPorts.class);
    private static final int STACK_BYTES = 256 << 10;
    private static final RetryPolicy AFTER_FAILURE = RetryPolicy.everyMs(10);

    private final Map<GuestNic, List<Closeable>> relays = new HashMap<>();

    /** The ports that could not be opened, with the reason. */
    private final Map<GuestNic, Map<PortForward, String>> unpublished = new HashMap<>();

    /** The relays at the gateway's address, which receive the traffic from other hosts while a VM sleeps. */
    private final Map<GuestNic, Map<PortForward, Integer>> detours = new HashMap<>();

    private final Set<GuestNic> diverted = new HashSet<>();
    private final Function<String, PortGate> gates;

    HostPorts(Function<String, PortGate> gates) {
        this.gates = gates;
    }

    /** Opens the ports of an interface unless that has been tried before. A port that is busy stays unpublished. */
    synchronized void openOnce(GuestNic nic) {
        if (relays.putIfAbsent(nic, new ArrayList<>()) == null) {
            Map<PortForward, String> failed = new LinkedHashMap<>();
            nic.ports().forEach(port -> open(nic, port).ifPresent(why -> failed.put(port, why)));
            unpublished.put(nic, failed);
        }
    }

    /** Tries the unpublished ports of an interface again. Returns whether any has opened. */
    synchronized boolean reopen(GuestNic nic) {
        return !isComplete(nic)
                && unpublished.get(nic).keySet().removeIf(port -> open(nic, port)
                        .isEmpty());
    }

    /** Returns why the port could not be opened, or empty. */
    private Optional<String> open(GuestNic nic, PortForward port) {
        try {
            InetAddress address = InetAddress.getByName(BusyPorts.address(port));
            if (!port.everywhere() && !port.onlyLoopback() && NetworkInterface.getByInetAddress(address) == null) {
                return Optional.of("this host has no such address");
            }
            relays.get(nic).add(relay(nic, port, new InetSocketAddress(address, port.hostPort())));
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of(e.getMessage());
        }
    }

    /** Whether the interface has been opened and not closed since. */
    synchronized boolean isOpen(GuestNic nic) {
        return unpublished.containsKey(nic);
    }

    synchronized boolean isComplete(GuestNic nic) {
        return unpublished.getOrDefault(nic, Map.of()).isEmpty();
    }

    /** Whether the kernel may forward the port. */
    synchronized boolean isPublished(GuestNic nic, PortForward port) {
        return isOpen(nic) && !unpublished.get(nic).containsKey(port);
    }

    /** @throws NetworkException if a port of the interface is unpublished */
    synchronized void requireComplete(GuestNic nic) {
        unpublished.getOrDefault(nic, Map.of()).forEach((port, why) -> {
            throw BusyPorts.refusal(nic.vm(), port, why);
        });
    }

    /** Returns a warning about an unpublished port of the interface, or an empty string. */
    synchronized String warning(GuestNic nic) {
        return unpublished.getOrDefault(nic, Map.of()).entrySet().stream()
                .map(port -> BusyPorts.describe(nic.vm(), port.getKey(), port.getValue())
                        + ". Make the port available, and run 'stardust restart " + nic.vm() + "'")
                .findFirst()
                .orElse("");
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
        openOnce(nic);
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
        unpublished.remove(nic);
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
            AFTER_FAILURE.start().sleep();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
