package dev.stardust.vm.overlay.dns;

import dev.stardust.vm.catalog.NetworkMember;
import dev.stardust.vm.network.ClusterInterface;
import dev.stardust.vm.network.Subnet;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Looks names up in a zone. A VM sees only the members of its own networks. Immutable. */
final class ClusterNames {
    private static final Pattern QUALIFIED = Pattern.compile("(.+)\\.([^.]+)\\.internal");

    private final Map<String, List<NetworkMember>> byName = new HashMap<>();
    private final Map<String, NetworkMember> byReverseName = new HashMap<>();
    private final Map<String, NetworkMember> clients = new HashMap<>();

    ClusterNames(Zone zone) {
        for (Zone.Entry entry : zone.entries()) {
            NetworkMember member = entry.member();
            Set<String> names = new LinkedHashSet<>(member.settings().names());
            names.add(member.vm());
            names.add(member.settings().shortName(member.vm()));
            names.forEach(name ->
                    byName.computeIfAbsent(name, key -> new ArrayList<>()).add(member));
            byReverseName.put(reverseName(member.address()), member);
            if (entry.local()) {
                clients.put(member.addressText(), member);
            }
        }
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
                return Optional.of(named(qualified.group(1), networks));
            }
        }
        return Optional.of(named(name, own.networks())).filter(found -> !found.isEmpty());
    }

    private List<NetworkMember> named(String name, Collection<String> networks) {
        return NetworkMember.best(byName.getOrDefault(name, List.of()).stream()
                .filter(member -> !Collections.disjoint(member.settings().networks(), networks))
                .toList());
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
