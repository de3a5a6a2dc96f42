package dev.stardust.vm.snapshot.sleep;

import dev.stardust.vm.machine.HypervisorChoice;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.network.PortGate;
import dev.stardust.vm.network.PortRelays;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.SleepOps;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Keeps the published ports of a VM open while it has no machine, on every kind of network. Methods block. */
public record SleepPorts(HostNetwork network, HypervisorChoice hypervisors) {
    private static final Logger LOG = LoggerFactory.getLogger(SleepPorts.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    /** Returns immediately. */
    public PortGate gate(String vm) {
        return network.relays().gate(vm);
    }

    private boolean onUserNetwork(ResolvedSpec vm) {
        return hypervisors.choose(vm).has(Capability.USER_NETWORK);
    }

    /** Returns the ports that QEMU or passt would open. */
    private List<PortRelays.Port> ports(ResolvedSpec vm) {
        return vm.hostPorts().stream()
                .filter(port -> onUserNetwork(vm) || network.usesPasst())
                .map(port -> new PortRelays.Port(
                        vm.name(),
                        port,
                        onUserNetwork(vm) || port.address() != null ? Nic.hostAddress(port) : "0.0.0.0"))
                .toList();
    }

    private boolean hasDirectPorts(ResolvedSpec vm) {
        return !ports(vm).stream().allMatch(network.relays()::has);
    }

    /** Makes the node relay the ports of a VM that has no machine. */
    public void relay(ResolvedSpec vm) throws IOException {
        network.stopPasst(vm.name());
        takeOver(vm, CompletableFuture.completedFuture(null));
        network.relays().assign(ports(vm));
    }

    /** Holds new connections. {@code machine} is null if the VM has none. */
    public void hold(ResolvedSpec vm, RemoteMachine machine) throws IOException {
        gate(vm.name()).close();
        network.divert(vm.name(), true);
        if (machine == null) {
            relay(vm);
        } else if (hasDirectPorts(vm) && onUserNetwork(vm)) {
            takeOver(
                    vm, machine.request(SleepOps.CLOSE_PORTS, Map.of(), TIMEOUT).toCompletableFuture());
        }
    }

    /** passt frees its ports only when it exits, so this waits until the guest is paused. */
    void takeFromPasst(ResolvedSpec vm) throws IOException {
        if (hasDirectPorts(vm)) {
            takeOver(vm, CompletableFuture.runAsync(() -> network.stopPasst(vm.name())));
        }
    }

    /** Whether the VM's machine has lost its network to {@link #takeFromPasst}. */
    boolean lacksPasst(ResolvedSpec vm) {
        return hasDirectPorts(vm)
                && !onUserNetwork(vm)
                && network.programs(vm.name()).isEmpty();
    }

    private void takeOver(ResolvedSpec vm, CompletableFuture<?> released) throws IOException {
        try {
            for (PortRelays.Port port : ports(vm)) {
                network.relays().listen(port, () -> !released.isDone());
            }
        } finally {
            released.join();
        }
    }

    /** Returns the ports to a machine that keeps running. */
    void giveBack(ResolvedSpec vm, RemoteMachine machine) {
        network.relays().giveBack(vm.name());
        if (hasDirectPorts(vm) && onUserNetwork(vm)) {
            machine.request(SleepOps.OPEN_PORTS, Map.of(), TIMEOUT)
                    .toCompletableFuture()
                    .join();
        }
    }

    /** Lets connections through. */
    public void release(String vm) {
        gate(vm).open();
        try {
            network.divert(vm, false);
        } catch (IOException | NetworkException e) {
            LOG.warn("cannot update the NAT rules of VM {}, so its ports stay relayed: {}", vm, e.getMessage());
        }
    }

    /** Closes the ports of a VM that has stopped. */
    void close(String vm) {
        network.relays().retain(vm, List.of());
        gate(vm).reject();
        network.closePorts(vm);
        release(vm);
    }
}
