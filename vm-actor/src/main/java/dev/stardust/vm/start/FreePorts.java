package dev.stardust.vm.start;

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
import java.util.List;

/**
 * Checks that the published ports of a VM on QEMU are free before the VM starts. QEMU adds the port forwards of a
 * restored VM only after it has resumed, so without this check the VM would run without them.
 *
 * <p>Internal: not part of the supported API.
 */
public final class FreePorts {
    private FreePorts() {}

    /** Lists the VMs that are running on this host. Called only if a port is taken. */
    @FunctionalInterface
    public interface RunningVms {
        List<ResolvedSpec> specs() throws IOException;
    }

    /**
     * Checks the ports of a VM.
     *
     * @throws ClusterException CONFLICT if a port is taken; the message names the VM that has it, if any
     */
    public static void require(ResolvedSpec vm, RunningVms others) throws IOException {
        for (PortForward port : vm.hostPorts()) {
            String address = Nic.hostAddress(port);
            try (NetworkChannel tried = port.isUdp()
                    ? DatagramChannel.open(StandardProtocolFamily.INET)
                    : ServerSocketChannel.open(StandardProtocolFamily.INET)) {
                tried.bind(new InetSocketAddress(address, port.hostPort()));
            } catch (BindException e) {
                String why = others.specs().stream()
                        .filter(other -> other.hostPorts().stream().anyMatch(port::collides))
                        .map(other -> "is already published for VM " + other.name())
                        .findFirst()
                        .orElse("cannot be opened on " + address + " (" + e.getMessage() + ")");
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "port " + port.hostPort() + " of this host " + why + ": choose another port");
            }
        }
    }
}
