package dev.stardust.vm.network;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.PortForward;
import java.io.IOException;
import java.net.BindException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Listens on published ports in place of QEMU or passt, which exit when their VM sleeps. Their next processes listen on
 * inner ports at {@link PortForward#RELAY_ADDRESS}, so a published port stays open until its VM stops. Thread-safe.
 */
public final class PortRelays {
    private static final Logger LOG = LoggerFactory.getLogger(PortRelays.class);
    private static final String KIND = "port-relays";
    private static final int VERSION = 1;
    private static final RetryPolicy BINDING = RetryPolicy.every(Duration.ofNanos(20_000));

    private final Path file;
    private final Map<String, PortGate> gates = new ConcurrentHashMap<>();
    private final Map<Port, Relay> relays = new ConcurrentHashMap<>();
    private final Map<Port, Integer> innerPorts = new ConcurrentHashMap<>();
    private volatile Consumer<String> wake = vm -> {};

    /** A published port, and the address that it has on its kind of network. */
    public record Port(String vm, PortForward published, String address) {}

    record Assignment(Port port, int inner) {}

    record State(List<Assignment> ports) {}

    PortRelays(Path file) {
        this.file = file;
    }

    /** Sets the receiver of the names of VMs for which a connection waits. It must not block. */
    public void onDemand(Consumer<String> listener) {
        wake = listener;
    }

    public PortGate gate(String vm) {
        return gates.computeIfAbsent(vm, first -> new PortGate(() -> wake.accept(vm)));
    }

    /** Reopens the ports of these VMs after a restart of the node. */
    void recover(Set<String> vms) {
        if (Files.notExists(file)) {
            return;
        }
        try {
            SealedJson.read(file, KIND, VERSION, State.class).ports().stream()
                    .filter(known -> vms.contains(known.port().vm()))
                    .forEach(known -> innerPorts.put(known.port(), known.inner()));
            save();
        } catch (IOException e) {
            LOG.error("cannot restore the ports of VMs that have slept. Restart those VMs: {}", e.getMessage());
        }
        for (Port port : innerPorts.keySet()) {
            try {
                listen(port, () -> false);
            } catch (IOException e) {
                LOG.warn("VM {}: {}", port.vm(), e.getMessage());
            }
        }
    }

    public boolean has(Port port) {
        return relays.containsKey(port) || innerPorts.containsKey(port);
    }

    /** Opens a port. While {@code releasing} is true, its previous owner is closing it, and the port is polled. */
    public void listen(Port port, BooleanSupplier releasing) throws IOException {
        InetSocketAddress at =
                new InetSocketAddress(port.address(), port.published().hostPort());
        for (Retry retry = BINDING.start(); !relays.containsKey(port); ) {
            boolean last = !releasing.getAsBoolean();
            try {
                relays.put(port, Relay.open(port.published(), at, () -> target(port), gate(port.vm())));
            } catch (BindException e) {
                if (last || !retry.pause()) {
                    throw new IOException(
                            "port " + at.getPort() + " of this host cannot be opened on " + port.address() + " ("
                                    + e.getMessage() + "): stop the program that uses it",
                            e);
                }
            }
        }
    }

    /** Without an inner port, the previous owner has the published port again. */
    private InetSocketAddress target(Port port) {
        Integer inner = innerPorts.get(port);
        return inner != null
                ? new InetSocketAddress(PortForward.RELAY_ADDRESS, inner)
                : new InetSocketAddress(
                        port.published().everywhere() ? "127.0.0.1" : port.address(),
                        port.published().hostPort());
    }

    /** Gives each of these ports an inner port that is free now. Their VM must have no machine. */
    public synchronized void assign(List<Port> ports) throws IOException {
        Map<Port, Integer> before = Map.copyOf(innerPorts);
        for (Port port : ports) {
            while (!innerPorts.containsKey(port) || !isFree(port)) {
                int free = bind(port, 0);
                if (!innerPorts.containsValue(free)) {
                    innerPorts.put(port, free);
                }
            }
        }
        if (!before.equals(innerPorts)) {
            save();
        }
    }

    private boolean isFree(Port port) throws IOException {
        try {
            bind(port, innerPorts.get(port));
            return true;
        } catch (BindException e) {
            return false;
        }
    }

    private static int bind(Port port, int number) throws IOException {
        return BusyPorts.bindOnce(port.published().isUdp(), PortForward.RELAY_ADDRESS, number);
    }

    /** Returns the ports that QEMU or passt must open for these published ports. */
    public List<PortForward> inner(String vm, List<PortForward> published) {
        List<PortForward> ports = new ArrayList<>(published);
        innerPorts.forEach((port, inner) -> {
            if (port.vm().equals(vm)) {
                ports.replaceAll(own -> own.equals(port.published())
                        ? new PortForward(inner, own.guestPort(), PortForward.RELAY_ADDRESS, own.protocol())
                        : own);
            }
        });
        return ports;
    }

    /** Frees the VM's ports that have no inner port yet. Their waiting connections then go to the next listener. */
    public void giveBack(String vm) {
        close(port -> port.vm().equals(vm) && !innerPorts.containsKey(port));
    }

    /** Closes the VM's ports, except those in {@code kept}. */
    public synchronized void retain(String vm, List<PortForward> kept) {
        Predicate<Port> unused = port -> port.vm().equals(vm) && !kept.contains(port.published());
        close(unused);
        if (innerPorts.keySet().removeIf(unused)) {
            try {
                save();
            } catch (IOException e) {
                throw new NetworkException("cannot save " + file + ": " + e.getMessage(), e);
            }
        }
    }

    /** Call it when all interfaces of the VM are gone. */
    void forget(String vm) {
        retain(vm, List.of());
        Optional.ofNullable(gates.remove(vm)).ifPresent(PortGate::reject);
    }

    void close() {
        close(port -> true);
        gates.values().forEach(PortGate::reject);
    }

    private synchronized void close(Predicate<Port> selected) {
        for (Port port : relays.keySet().stream().filter(selected).toList()) {
            try {
                relays.remove(port).stopListening();
            } catch (IOException e) {
                LOG.warn("cannot close a port of VM {}: {}", port.vm(), e.toString());
            }
        }
    }

    private void save() throws IOException {
        SealedJson.write(
                file,
                KIND,
                VERSION,
                new State(innerPorts.entrySet().stream()
                        .map(known -> new Assignment(known.getKey(), known.getValue()))
                        .toList()));
    }
}
