package dev.stardust.vm.network.overlay.dns;

import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.Subnet;
import dev.stardust.vm.state.NetworkMember;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Looks names up in a zone. A VM sees only the members of its own networks. Immutable. */
final class ClusterNames {
    private static final Pattern QUALIFIED = Pattern.compile("(.+)\\.([^.]+)\\.internal");

    private final Map<String, List<NetworkMember>> byName = new HashMap<>();
    private final Map<String, NetworkMember> byReverseName = new HashMap<>();
    private final Map<String, NetworkMember> clients = new HashMap<>();
    private final Set<String> routed = new HashSet<>();

    /** For each network of a clone or a confined copy, the names of all that copy's networks without its prefix. */
    private final Map<String, Set<String>> copiedNetworks = new HashMap<>();

    ClusterNames(Zone zone) {
        Map<String, Set<String>> byCopy = new HashMap<>();
        for (Zone.Entry entry : zone.entries()) {
            NetworkMember member = entry.member();
            member.settings().namesOf(member.vm()).forEach(name -> byName.computeIfAbsent(
                            name, key -> new ArrayList<>())
                    .add(member));
            byReverseName.put(reverseName(member.address()), member);
            member.settings().http().forEach(route -> routed.addAll(route.hosts()));
            if (member.inCopy()) {
                Set<String> plain = byCopy.computeIfAbsent(member.deployment(), copy -> new HashSet<>());
                for (String network : member.settings().networks()) {
                    plain.add(member.settings().shortName(network));
                    copiedNetworks.put(network, plain);
                }
            }
            if (entry.local()) {
                clients.put(member.addressText(), member);
            }
        }
    }

    /** Returns whether a name leads to a member through the ingress. */
    boolean isRouted(String name) {
        return routed.contains(name);
    }

    /** Returns the VMs on this host, by address. */
    Map<String, NetworkMember> clients() {
        return clients;
    }

    /**
     * Returns the VMs that a name stands for: the healthy ones, or all if none is. The list is empty for an unknown name in
     * a domain of the cluster. The result is empty for a name that the host's resolver should get.
     *
     * @param name in lower case, without a final dot
     */
    Optional<List<NetworkMember>> find(NetworkMember client, String name) {
        ClusterInterface own = client.settings();
        Matcher qualified = QUALIFIED.matcher(name);
        if (qualified.matches()) {
            List<String> networks = name.endsWith("." + ClusterInterface.SEARCH_DOMAIN)
                    ? own.networks()
                    : own.networks().stream()
                            .filter(network -> network.equals(qualified.group(2))
                                    || own.shortName(network).equals(qualified.group(2)))
                            .toList();
            if (!networks.isEmpty()) {
                return Optional.of(named(client, qualified.group(1), networks));
            }
        }
        return Optional.of(named(client, name, own.networks())).filter(found -> !found.isEmpty());
    }

    /**
     * A name never mixes the VMs of several networks, whatever their health, because those may be different applications. The
     * client's own deployment comes first, then its networks in their order, and the networks of copies last.
     */
    private List<NetworkMember> named(NetworkMember client, String name, List<String> networks) {
        List<String> searched = networks.stream()
                .sorted(Comparator.comparing(copiedNetworks::containsKey))
                .toList();
        List<String> withoutTwins = searched.stream()
                .filter(network -> !hasOriginalOf(network, networks))
                .toList();
        List<NetworkMember> visible = byName.getOrDefault(name, List.of()).stream()
                .filter(member -> !Collections.disjoint(
                        member.settings().networks(), member.vm().equals(name) ? searched : withoutTwins))
                .toList();
        List<NetworkMember> own = visible.stream()
                .filter(member ->
                        !client.deployment().isEmpty() && member.deployment().equals(client.deployment()))
                .toList();
        List<NetworkMember> preferred = own.isEmpty() ? visible : own;
        return searched.stream()
                .filter(network -> preferred.stream().anyMatch(member -> isOn(member, network)))
                .findFirst()
                .map(network -> NetworkMember.best(servingOn(network, preferred, visible)))
                .orElse(List.of());
    }

    /** A client of the original must not reach the copy, even while the original lacks the name. */
    private boolean hasOriginalOf(String network, List<String> networks) {
        return copiedNetworks.getOrDefault(network, Set.of()).stream().anyMatch(plain -> networks.stream()
                .anyMatch(other ->
                        !copiedNetworks.containsKey(other) && (other.equals(plain) || other.endsWith("-" + plain))));
    }

    /** A deployment counts with all its replicas, because an update may be moving them to another network. */
    private static List<NetworkMember> servingOn(
            String network, List<NetworkMember> preferred, List<NetworkMember> visible) {
        Set<String> deployments = preferred.stream()
                .filter(member -> isOn(member, network))
                .map(NetworkMember::deployment)
                .collect(Collectors.toSet());
        return visible.stream()
                .filter(member -> member.deployment().isEmpty()
                        ? isOn(member, network)
                        : deployments.contains(member.deployment()))
                .toList();
    }

    private static boolean isOn(NetworkMember member, String network) {
        return member.settings().networks().contains(network);
    }

    /** Returns the full name of the VM that a name below {@code in-addr.arpa} stands for. */
    Optional<String> reverse(NetworkMember client, String name) {
        String real = client.swap().seen().entrySet().stream()
                .filter(pair -> reverseName(pair.getValue()).equals(name))
                .map(pair -> reverseName(pair.getKey()))
                .findFirst()
                .orElse(name);
        return Optional.ofNullable(byReverseName.get(real)).flatMap(member -> member.settings().networks().stream()
                .filter(client.settings().networks()::contains)
                .findFirst()
                .map(network -> member.vm() + "." + network + ".internal"));
    }

    private static String reverseName(int address) {
        return Subnet.text(Integer.reverseBytes(address)) + ".in-addr.arpa";
    }
}
