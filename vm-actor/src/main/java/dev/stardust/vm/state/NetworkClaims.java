package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.spec.network.Subnet;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BiFunction;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The transactions that claim addresses, ports and networks of the cluster network. Each one rewrites {@link
 * #LAST_ADDRESS} on the condition that it is unchanged, so no two of them decide on the same state.
 */
public final class NetworkClaims {
    /** The setting with the address that was claimed last. The search continues after it, so addresses are reused late. */
    private static final String LAST_ADDRESS = "last-address";

    private final ClusterState clusterState;
    private final ClusterSubnet subnet;
    private final List<Op> ops = new ArrayList<>();
    private final Set<Integer> taken = new HashSet<>();
    private int last;

    private NetworkClaims(ClusterState clusterState) {
        this.clusterState = clusterState;
        subnet = ClusterSubnet.of(clusterState);
        last = clusterState
                .find(Kind.SETTINGS, LAST_ADDRESS)
                .map(Subnet::parseAddress)
                .filter(subnet::isForVm)
                .orElse(subnet.lastVm());
    }

    private boolean take(int address) {
        return !clusterState.index().hasAddress(address) && taken.add(address);
    }

    /**
     * Returns the part of a deploy's transaction that gives its VMs their addresses and creates their networks.
     *
     * @throws ClusterException CONFLICT if a port is already published; REFUSED if no address is free
     */
    public static Change<Void> of(ClusterState clusterState, List<VmEntry> vms) {
        List<ResolvedSpec> members = vms.stream()
                .map(VmEntry::spec)
                .filter(vm -> vm.clusterInterface().isPresent())
                .toList();
        if (!members.isEmpty() || !clusterState.all(Kind.ADDRESSES).isEmpty()) {
            requireFreePorts(clusterState, vms);
        }
        if (members.isEmpty()) {
            return new Change<>(List.of(), List.of(), null);
        }
        NetworkClaims claims = new NetworkClaims(clusterState);
        claims.add(members, 0);
        return claims.change(null);
    }

    /**
     * Returns the transaction that gives an address to a VM which a recovered cluster state has adopted without one.
     *
     * @param present the address that its guest has, or 0
     */
    public static Change<Void> restore(ClusterState clusterState, String vm, int present) {
        NetworkClaims claims = new NetworkClaims(clusterState);
        claims.add(
                clusterState
                        .find(Kind.VMS, vm)
                        .map(VmEntry::spec)
                        .filter(spec -> spec.clusterInterface().isPresent())
                        .stream()
                        .toList(),
                present);
        return claims.change(null);
    }

    /** Returns the transaction that stores a host's entry, which keeps its slot or gets a free one. */
    public static Change<Void> router(
            ClusterState clusterState, String host, int preferredSlot, IntFunction<RouterEntry> inSlot) {
        NetworkClaims claims = new NetworkClaims(clusterState);
        Set<Integer> used = new HashSet<>();
        clusterState.all(Kind.ROUTERS).forEach((other, router) -> {
            if (!clusterState.hosts().containsKey(other)) {
                claims.ops.add(Kind.ROUTERS.delete(other));
            } else if (!other.equals(host)) {
                used.add(router.slot());
            }
        });
        int slot = IntStream.concat(
                        clusterState.find(Kind.ROUTERS, host).stream().mapToInt(RouterEntry::slot),
                        IntStream.concat(IntStream.of(preferredSlot), IntStream.range(0, claims.subnet.slots())))
                .filter(candidate -> candidate < claims.subnet.slots() && !used.contains(candidate))
                .findFirst()
                .orElseThrow(() -> claims.full("hosts"));
        claims.ops.add(Kind.ROUTERS.put(host, inSlot.apply(slot)));
        return claims.change(null);
    }

    /** Returns the transaction that removes a network. Fails with CONFLICT while it has members. */
    public static <T> Change<T> removeNetwork(ClusterState clusterState, String network, T result) {
        clusterState.require(Kind.NETWORKS, "network", network);
        List<String> members = NetworkMember.all(clusterState).stream()
                .filter(member -> member.settings().networks().contains(network))
                .map(NetworkMember::vm)
                .toList();
        if (!members.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot remove network " + network + ": it has " + some(members)
                            + ". Remove the VMs first, or deploy them without the network");
        }
        NetworkClaims claims = new NetworkClaims(clusterState);
        claims.ops.add(Kind.NETWORKS.delete(network));
        return claims.change(result);
    }

    /** Returns the transaction that changes the subnet. Fails with CONFLICT while it has members. */
    public static <T> Change<T> setSubnet(ClusterState clusterState, ClusterSubnet next, T result) {
        NetworkClaims claims = new NetworkClaims(clusterState);
        if (!next.equals(claims.subnet)) {
            List<String> members = NetworkMember.all(clusterState).stream()
                    .map(NetworkMember::vm)
                    .toList();
            if (!members.isEmpty()) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot change network-subnet: " + claims.subnet + " has " + some(members)
                                + ". Remove the VMs of all cluster networks first");
            }
            clusterState.all(Kind.ADDRESSES).keySet().forEach(vm -> claims.ops.add(Kind.ADDRESSES.delete(vm)));
            clusterState.all(Kind.ROUTERS).keySet().forEach(host -> claims.ops.add(Kind.ROUTERS.delete(host)));
        }
        claims.ops.add(ClusterSetting.NETWORK_SUBNET.set(next.toString()));
        return claims.change(result);
    }

    /** Returns a transaction that also fails if a deploy has claimed ports meanwhile, and that makes such a deploy decide again. */
    public static <T> Change<T> exclusive(ClusterState clusterState, Change<T> change) {
        NetworkClaims claims = new NetworkClaims(clusterState);
        claims.ops.addAll(change.then());
        Change<T> claimed = claims.change(change.answer());
        List<Compare> when = new ArrayList<>(change.when());
        when.addAll(claimed.when());
        return new Change<>(when, claimed.then(), change.answer());
    }

    private static String some(List<String> vms) {
        return vms.size() == 1 ? "the member " + vms.get(0) : vms.size() + " members, such as " + vms.get(0);
    }

    private void add(List<ResolvedSpec> members, int preferred) {
        Set<String> networks = new TreeSet<>();
        for (ResolvedSpec vm : members) {
            networks.addAll(vm.clusterInterface().orElseThrow().networks());
            if (NetworkMember.addressOf(clusterState, vm.name()).isEmpty()) {
                int address = subnet.isForVm(preferred) && take(preferred) ? preferred : nextFree();
                ops.add(Kind.ADDRESSES.put(vm.name(), new AddressEntry(Subnet.text(address), vm.id())));
                clusterState.find(Kind.SERVING, vm.name()).ifPresent(stale -> ops.add(Kind.SERVING.delete(vm.name())));
            }
        }
        String now = Instant.now().truncatedTo(ChronoUnit.SECONDS).toString();
        networks.stream()
                .filter(network -> clusterState.find(Kind.NETWORKS, network).isEmpty())
                .forEach(network -> ops.add(Kind.NETWORKS.put(network, new NetworkEntry(now))));
    }

    private int nextFree() {
        for (int left = subnet.lastVm() - subnet.firstVm(); left >= 0; left--) {
            last = last == subnet.lastVm() ? subnet.firstVm() : last + 1;
            if (take(last)) {
                return last;
            }
        }
        throw full("VMs");
    }

    private ClusterException full(String of) {
        return new ClusterException(
                ErrorCode.REFUSED,
                "the cluster's subnet " + subnet + " has no addresses left for " + of
                        + ". Remove some, or remove all members and set a larger network-subnet");
    }

    private <T> Change<T> change(T result) {
        ops.add(Kind.SETTINGS.put(LAST_ADDRESS, Subnet.text(last)));
        List<Compare> when = List.of(clusterState.unchanged(Kind.SETTINGS, LAST_ADDRESS));
        return new Change<>(when, ops, result);
    }

    /**
     * A port of the cluster network is taken on every host, so no other VM can publish it, even with NAT. The members of one
     * deployment may share it, because an update can move it from one group of replicas to another.
     */
    private static void requireFreePorts(ClusterState clusterState, List<VmEntry> vms) {
        Set<String> own = vms.stream().map(vm -> vm.spec().name()).collect(Collectors.toSet());
        Map<String, Optional<VmEntry>> known = new HashMap<>();
        BiFunction<String, Boolean, VmEntry> holderOf = (port, onCluster) -> known.computeIfAbsent(
                        port + onCluster, key -> clusterState.index().publishersOf(port, onCluster).stream()
                                .filter(other -> !own.contains(other))
                                .findFirst()
                                .map(clusterState.vms()::get))
                .orElse(null);
        for (VmEntry vm : vms) {
            for (String port : clusterPorts(vm)) {
                VmEntry holder = holderOf.apply(port, true);
                refuseIfTaken(
                        vm, port, holder == null || isSameOwner(vm, holder) ? holderOf.apply(port, false) : holder);
            }
            natPorts(vm).forEach(port -> refuseIfTaken(vm, port, holderOf.apply(port, true)));
        }
    }

    /**
     * Returns why a VM must not start: a VM of another owner serves one of its ports. Only a cluster state that was restored
     * from a backup can give a port to two owners.
     */
    public static Optional<String> portClash(ClusterState clusterState, String name) {
        VmEntry vm = clusterState.vms().get(name);
        return Stream.ofNullable(vm)
                .flatMap(entry -> clusterPorts(entry).stream())
                .flatMap(port -> clusterState.all(Kind.SERVING).keySet().stream()
                        .flatMap(serving -> clusterState.find(Kind.VMS, serving).stream())
                        .filter(other ->
                                !isSameOwner(vm, other) && clusterPorts(other).contains(port))
                        .map(other -> "VM " + other.spec().name() + " also publishes port " + port
                                + ". Remove one of the two VMs"))
                .findFirst();
    }

    private static boolean isSameOwner(VmEntry one, VmEntry other) {
        return one.deployment().isEmpty()
                ? one.spec().name().equals(other.spec().name())
                : one.deployment().equals(other.deployment());
    }

    static List<String> clusterPorts(VmEntry vm) {
        return vm.spec().clusterInterface().map(ClusterInterface::ports).orElse(List.of()).stream()
                .map(PublishedPort::key)
                .toList();
    }

    static List<String> natPorts(VmEntry vm) {
        return vm.spec().hostPorts().stream().map(PublishedPort::key).toList();
    }

    private static void refuseIfTaken(VmEntry vm, String port, VmEntry holder) {
        if (holder == null) {
            return;
        }
        String problem = "cannot publish port " + port + " for VM " + vm.spec().name() + ": VM "
                + holder.spec().name() + " already publishes it. ";
        if (isSameOwner(vm, holder)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    problem
                            + "A port cannot move between NAT and a cluster network while that VM exists. Run 'stardust rm --force "
                            + holder.spec().name() + "' first");
        }
        throw new ClusterException(
                ErrorCode.CONFLICT,
                problem
                        + (vm.deployment().isEmpty()
                                ? "Choose another port"
                                : "Map it to another port with '--port " + port.replace("/udp", "") + "=PORT'")
                        + ", or remove that VM");
    }
}
