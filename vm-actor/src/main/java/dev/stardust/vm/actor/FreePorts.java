package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.device.Nic;
import dev.stardust.vm.network.PortForward;
import java.io.IOException;
import java.net.BindException;
import java.net.InetSocketAddress;
import java.net.StandardProtocolFamily;
import java.nio.channels.DatagramChannel;
import java.nio.channels.NetworkChannel;
import java.nio.channels.ServerSocketChannel;

/**
 * Tries the ports of a VM on QEMU before it starts. One that goes on from saved memory would else run without them: QEMU is told of them
 * afterwards, as after a migration.
 */
final class FreePorts {
    private FreePorts() {}

    /** @throws ClusterException CONFLICT that says who has one of them, if that is a VM of these */
    static void require(ResolvedSpec vm, VmRecords others) throws IOException {
        for (PortForward port : vm.hostPorts()) {
            String address = Nic.hostAddress(port);
            try (NetworkChannel tried = port.isUdp()
                    ? DatagramChannel.open(StandardProtocolFamily.INET)
                    : ServerSocketChannel.open(StandardProtocolFamily.INET)) {
                tried.bind(new InetSocketAddress(address, port.hostPort()));
            } catch (BindException e) {
                String why = others.all().values().stream()
                        .filter(other -> other.state() == VmState.RUNNING)
                        .filter(other -> other.spec().hostPorts().stream().anyMatch(port::collides))
                        .map(other -> "leads to VM " + other.name() + " already")
                        .findFirst()
                        .orElse("cannot be had at " + address + " (" + e.getMessage() + ")");
                throw new ClusterException(
                        ErrorCode.CONFLICT, "port " + port.hostPort() + " of this host " + why + ": give another");
            }
        }
    }
}
