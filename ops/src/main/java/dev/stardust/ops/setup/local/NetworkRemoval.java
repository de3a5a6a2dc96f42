package dev.stardust.ops.setup.local;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.setup.host.NodeNetwork;
import dev.stardust.ops.setup.launch.Installation;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.network.overlay.Routers;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.network.LinkLocal;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.UnaryOperator;

/**
 * Removes the NAT bridge, DHCP server and router of a killed host, which would otherwise stay until the machine
 * reboots.
 */
public final class NetworkRemoval {
    private NetworkRemoval() {}

    /**
     * Does nothing if the host has no guest network and no router.
     *
     * @param wrap the wrapper of the node's command line, which may enter a network namespace
     */
    public static void run(Path data, int portBase, UnaryOperator<List<String>> wrap) {
        Optional<String> hostId = hostId(data).filter(id -> Routers.exists(id) || hasGuestNetworks(id, data, portBase));
        if (hostId.isEmpty()) {
            return;
        }
        try {
            if (!runWrapped(hostId.get(), data, portBase, wrap)) {
                remove(hostId.get(), data, portBase);
            }
        } catch (IOException e) {
            throw new UncheckedIOException("cannot remove the networks of " + hostId.get(), e);
        }
    }

    private static boolean hasGuestNetworks(String hostId, Path data, int portBase) {
        try (HostNetwork network = NodeNetwork.open(hostId, data, portBase, false, LinkLocal.BLOCKED)) {
            return !network.isEmpty();
        } catch (IOException | UncheckedIOException unreadable) {
            return false;
        }
    }

    private static void remove(String hostId, Path data, int portBase) throws IOException {
        if (hasGuestNetworks(hostId, data, portBase)) {
            try (HostNetwork network = NodeNetwork.open(hostId, data, portBase, false, LinkLocal.BLOCKED)) {
                network.recover(Set.of());
            }
        }
        if (Routers.exists(hostId)) {
            Routers.remove(hostId);
        }
    }

    /** Returns the host id in a data directory; empty if no node could have started from that directory. */
    public static Optional<String> hostId(Path data) {
        try {
            return Files.exists(DataLayout.identity(data))
                    ? Optional.of(Identity.loadOrCreate(data, "").hostId())
                    : Optional.empty();
        } catch (IOException unreadable) {
            return Optional.empty();
        }
    }

    /** Returns false if there is no wrapper, or if it failed, for example because its namespace is already deleted. */
    private static boolean runWrapped(String hostId, Path data, int portBase, UnaryOperator<List<String>> wrap) {
        List<String> command = List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                Installation.classPath(),
                NetworkRemoval.class.getName(),
                hostId,
                data.toAbsolutePath().toString(),
                Integer.toString(portBase));
        List<String> wrapped = wrap.apply(command);
        if (wrapped.equals(command)) {
            return false;
        }
        try {
            Tool.run("util-linux", "to remove a host's networks", wrapped);
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    /** Arguments: the host's id, data directory and port base. */
    public static void main(String[] args) throws IOException {
        remove(args[0], Path.of(args[1]), Integer.parseInt(args[2]));
    }
}
