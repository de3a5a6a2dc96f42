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
 * Checks that the published ports of a VM on QEMU are free before the VM starts. QEMU adds the port forwards of a
 * restored VM only after it has resumed, so without this check the VM would run without them.
 */
final class FreePorts {
    private FreePorts() {}

    /** @throws ClusterException CONFLICT if a port is taken; the message names the VM that has it, if any */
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
                        .map(other -> "is already forwarded to VM " + other.name())
                        .findFirst()
                        .orElse("cannot be opened on " + address + " (" + e.getMessage() + ")");
                throw new ClusterException(
                        ErrorCode.CONFLICT, "host port " + port.hostPort() + " " + why + ". Choose another port");
            }
        }
    }
}
