package dev.stardust.vm.machine;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.network.BusyPorts;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * Checks that the published ports of a VM are free before the VM starts. A VM that QEMU restores or that migrates gets
 * its ports only after it has resumed, so without this check it would run without them.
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
        require(vm, Nic::hostAddress, others);
    }

    /** Checks the ports of a VM that is about to migrate to this host, on any kind of network. */
    public static void requireForMigration(ResolvedSpec vm, Hypervisor hypervisor, RunningVms others)
            throws IOException {
        require(vm, hypervisor.has(Capability.USER_NETWORK) ? Nic::hostAddress : BusyPorts::address, others);
    }

    private static void require(ResolvedSpec vm, Function<PortForward, String> addresses, RunningVms others)
            throws IOException {
        for (PortForward port : vm.hostPorts()) {
            String address = addresses.apply(port);
            Optional<String> busy = BusyPorts.probe(port, address);
            if (busy.isPresent()) {
                String why = others.specs().stream()
                        .filter(other -> other.hostPorts().stream().anyMatch(port::collides))
                        .map(other -> "is already published for VM " + other.name())
                        .findFirst()
                        .orElse("cannot be opened on " + address + " (" + busy.get() + ")");
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "port " + port.hostPort() + " of this host " + why + ": choose another port");
            }
        }
    }
}
