package dev.stardust.vm.state;

import dev.stardust.vm.spec.SharedMount;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.spec.network.Subnet;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * A VM on the cluster network, as the cluster state describes it.
 *
 * @param host the id of its host
 * @param fileServers the VMs that serve its shared volumes
 * @param fileServer whether it serves a shared volume
 * @param swap how its guest sees the addresses
 * @param cloned whether it is on a network of a clone or of a confined copy
 * @param deployment its deployment; empty for a standalone VM
 * @param inCopy whether that deployment is a clone or a confined copy
 * @param hostGatewayNames its names for its host; without any, its gateway does not lead to the host
 */
public record NetworkMember(
        String vm,
        int address,
        String host,
        ClusterInterface settings,
        Service service,
        List<String> fileServers,
        boolean fileServer,
        AddressSwap swap,
        boolean cloned,
        String deployment,
        boolean inCopy,
        List<String> hostGatewayNames) {
    public NetworkMember {
        deployment = deployment == null ? "" : deployment;
        swap = swap == null ? AddressSwap.NONE : swap;
        fileServers = fileServers == null ? List.of() : fileServers; // An older node's zone file omits it.
        hostGatewayNames = hostGatewayNames == null ? List.of() : hostGatewayNames;
    }

    /** Whether a VM should get new connections. Better states come later. */
    public enum Service {
        /** It is not running, has not passed its health check, or is about to be updated. */
        OUT,
        /** It was healthy when its node stopped or died. It may well be running still. */
        UNCONFIRMED,
        IN
    }

    /** Returns all members, ordered by name. Their routes include those that they have as {@link FormerBackends}. */
    public static List<NetworkMember> all(ClusterState state) {
        List<NetworkMember> members = new ArrayList<>();
        Set<Integer> seen = new HashSet<>();
        for (String vm : state.all(Kind.ADDRESSES).keySet()) {
            // A cluster state that was merged from backups can assign an address twice.
            find(state, vm).filter(member -> seen.add(member.address)).ifPresent(members::add);
        }
        FormerBackends.addTo(state, members);
        return members;
    }

    NetworkMember alsoServing(List<HttpRoute> routes) {
        ClusterInterface more = settings.withHttp(
                Stream.concat(settings.http().stream(), routes.stream()).toList());
        return new NetworkMember(
                vm,
                address,
                host,
                more,
                service,
                fileServers,
                fileServer,
                swap,
                cloned,
                deployment,
                inCopy,
                hostGatewayNames);
    }

    /** Returns the member of that name, if the VM exists and is on the cluster network. */
    public static Optional<NetworkMember> find(ClusterState state, String vm) {
        Placement place = state.placements().get(vm);
        return addressOf(state, vm).filter(address -> place != null).flatMap(address -> {
            ResolvedSpec spec = state.vms().get(vm).spec();
            String deployment = state.vms().get(vm).deployment();
            boolean inCopy = CloneEntry.isConfined(state, deployment);
            return spec.clusterInterface()
                    .map(settings ->
                            settings.withHttp(state.vms().get(vm).ruled().http()))
                    .map(settings -> new NetworkMember(
                            vm,
                            address,
                            place.host(),
                            settings,
                            service(state, vm, place.host()),
                            spec.extras().shares().stream()
                                    .map(SharedMount::server)
                                    .distinct()
                                    .toList(),
                            spec.extras().fileServer(),
                            AddressSwap.ofVm(state, vm),
                            inCopy || isOnNetworkOfCopy(state, settings),
                            deployment,
                            inCopy,
                            spec.hostGatewayNames()));
        });
    }

    /** A VM on a clone's network, such as one of {@code deployment run}, can have the same credentials. */
    private static boolean isOnNetworkOfCopy(ClusterState state, ClusterInterface settings) {
        return state.all(Kind.CLONES).entrySet().stream()
                .anyMatch(copy -> !Collections.disjoint(copy.getValue().networks(), settings.networks())
                        && CloneEntry.isConfined(state, copy.getKey()));
    }

    /** A VM keeps its address even while a deploy has taken it off the cluster network. */
    static Optional<Integer> addressOf(ClusterState state, String vm) {
        VmEntry entry = state.vms().get(vm);
        return state.find(Kind.ADDRESSES, vm)
                .filter(claim ->
                        entry != null && Objects.equals(claim.id(), entry.spec().id()))
                .map(claim -> Subnet.parseAddress(claim.address()));
    }

    private static Service service(ClusterState state, String vm, String host) {
        if (state.find(Kind.SERVING, vm).isEmpty()) {
            return Service.OUT;
        }
        return state.stateOf(host) == HostState.ALIVE ? Service.IN : Service.UNCONFIRMED;
    }

    /** Returns those replicas that are in the best state, which may be {@link Service#OUT}. */
    public static List<NetworkMember> best(Collection<NetworkMember> replicas) {
        Service best = replicas.stream()
                .map(NetworkMember::service)
                .max(Comparator.naturalOrder())
                .orElse(Service.OUT);
        return replicas.stream().filter(replica -> replica.service == best).toList();
    }

    /** Returns the address in dotted form. */
    public String addressText() {
        return Subnet.text(address);
    }

    /** Returns the address that the guest uses for itself. */
    public int guestAddress() {
        return swap.seenAs(address);
    }

    public String guestAddressText() {
        return Subnet.text(guestAddress());
    }
}
