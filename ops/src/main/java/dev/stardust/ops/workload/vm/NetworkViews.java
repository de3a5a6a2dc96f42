package dev.stardust.ops.workload.vm;

import dev.stardust.ops.resource.Networks;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.host.NetworkRequest;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ClusterSubnet;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.RouterEntry;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/** Converts the cluster state of the cluster network to API responses. */
final class NetworkViews {
    private NetworkViews() {}

    /** Describes a network. {@code all} has the members of all networks, and {@code hosts} may be null. */
    static Networks.Network network(
            ClusterState state, String name, List<NetworkMember> all, List<Networks.Host> hosts) {
        return new Networks.Network(
                name,
                state.require(Kind.NETWORKS, "network", name).created(),
                ClusterSubnet.of(state).toString(),
                all.stream()
                        .filter(member -> member.settings().networks().contains(name))
                        .map(member -> member(state, member))
                        .toList(),
                hosts);
    }

    private static Networks.Member member(ClusterState state, NetworkMember member) {
        ClusterInterface settings = member.settings();
        return new Networks.Member(
                member.vm(),
                member.addressText(),
                state.hostName(member.host()),
                label(member.service()),
                Stream.concat(Stream.of(settings.shortName(member.vm())), settings.names().stream())
                        .distinct()
                        .toList(),
                ports(settings).toList());
    }

    static Stream<Vms.Port> ports(ClusterInterface settings) {
        return settings.ports().stream()
                .map(published -> new Vms.Port(
                        Objects.requireNonNullElse(published.port().address(), "0.0.0.0"),
                        published.port().hostPort(),
                        published.port().guestPort(),
                        published.port().transport(),
                        published.hostMode() ? "host" : "cluster"));
    }

    static List<Networks.Host> hosts(ClusterState state) {
        return state.hosts().keySet().stream()
                .map(id -> host(state, id))
                .sorted(Comparator.comparing(Networks.Host::name))
                .toList();
    }

    private static Networks.Host host(ClusterState state, String id) {
        HostEntry host = state.hosts().get(id);
        Optional<RouterEntry> router = state.find(Kind.ROUTERS, id);
        String problem = host.networkProblem();
        return new Networks.Host(
                state.hostName(id),
                label(state.stateOf(id)),
                router.filter(entry -> entry.address() != null)
                        .map(entry -> entry.address() + ":" + entry.port())
                        .orElse(null),
                router.map(entry -> entry.publicKey() != null).orElse(null),
                problem != null ? problem : router.map(RouterEntry::problem).orElse(null),
                router.map(RouterEntry::busyPorts).orElse(List.of()));
    }

    /** Describes a member for {@code inspect}. {@code refused} is null if its host did not respond. */
    static Networks.Membership membership(NetworkMember member, NetworkRequest.Response refused) {
        ClusterInterface settings = member.settings();
        boolean counted = refused != null && refused.problems().isEmpty();
        return new Networks.Membership(
                settings.networks(),
                VmSettingsView.unless(List.of(), settings.names()),
                List.of().equals(settings.egress()) ? List.of("none") : settings.egress(),
                label(member.service()),
                counted ? refused.refusedPackets() : null,
                counted ? refused.refusedNames() : null);
    }

    private static String label(Enum<?> constant) {
        return constant.name().toLowerCase(Locale.ROOT);
    }
}
