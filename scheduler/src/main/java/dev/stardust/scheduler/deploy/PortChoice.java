package dev.stardust.scheduler.deploy;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Set;

/**
 * Chooses the host ports that new VMs have left open. A chosen port is unique in the whole cluster, so that the VM can keep it
 * on any host. The scheduler plans one request at a time, so no two requests choose the same port.
 */
public final class PortChoice {
    private final ClusterState state;
    private final Iterator<Integer> offered;
    private final Set<Integer> taken = new HashSet<>();

    private PortChoice(ClusterState state, List<Integer> offered) {
        this.state = state;
        this.offered = offered.iterator();
    }

    /**
     * Returns the VMs with a host port in each mapping.
     *
     * @throws ClusterException REFUSED if too few of the offered ports are free
     */
    public static List<VmEntry> applied(ClusterState state, List<VmEntry> wanted, List<Integer> offered) {
        PortChoice choice = new PortChoice(state, offered);
        wanted.forEach(vm -> vm.spec().publishedPorts().forEach(port -> choice.taken.add(port.hostPort())));
        return choice.taken.contains(PortForward.ANY)
                ? wanted.stream()
                        .map(vm -> vm.with(choice.completed(vm.spec())))
                        .toList()
                : wanted;
    }

    private ResolvedSpec completed(ResolvedSpec vm) {
        return vm.withNetworks(vm.networks().stream()
                .map(nic -> nic.publishing(nic.published().stream()
                        .map(each -> each.port().wantsFreePort()
                                ? new PublishedPort(each.port().withHostPort(next(vm)), each.hostMode())
                                : each)
                        .toList()))
                .toList());
    }

    private int next(ResolvedSpec vm) {
        while (offered.hasNext()) {
            int port = offered.next();
            if (!state.index().isPublished(port) && taken.add(port)) {
                return port;
            }
        }
        throw new ClusterException(
                ErrorCode.REFUSED,
                "cannot choose a free port for VM " + vm.name()
                        + ": other VMs and programs use all ports that are open to this request. Remove some VMs, also stopped ones, or name a host port. A token can use only the ports of its --allow-ports");
    }
}
