package dev.stardust.vm.network.overlay.dns;

import dev.stardust.vm.spec.network.Subnet;
import dev.stardust.vm.state.NetworkMember;
import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Collectors;

/** The members of the cluster network, as the node passes them to its name server. */
public record Zone(List<Entry> entries) {
    /** Changes with the rules for names, so that a node replaces a name server that an earlier version has started. */
    public static final String VERSION = "zone-3";

    /** Programs such as nginx keep an address for much longer than its TTL. */
    private static final long LEAST_ALLOWED_S = 6 * 3600;

    private static final long MOST_ALLOWED_S = 7 * 24 * 3600;

    /** A member. Only one that is {@code local}, which means on this host, may send queries. */
    public record Entry(NetworkMember member, boolean local) {}

    /** Returns the name of the router's set with the addresses that a VM's egress rule has resolved to. */
    public static String resolvedSet(int vm, int rule) {
        return "resolved_" + HexFormat.of().toHexDigits(vm) + "_" + rule;
    }

    /** Returns the nftables script that adds addresses to a {@link #resolvedSet}, or renews them. */
    public static String allowing(int vm, int rule, Collection<Integer> addresses, long ttlS) {
        if (addresses.isEmpty()) {
            return "";
        }
        String set = " element ip stardust " + resolvedSet(vm, rule) + " { ";
        String timeout = " timeout " + Math.min(MOST_ALLOWED_S, Math.max(LEAST_ALLOWED_S, ttlS)) + "s";
        List<String> texts = addresses.stream().distinct().map(Subnet::text).toList();
        String add =
                "add" + set + texts.stream().map(text -> text + timeout).collect(Collectors.joining(", ")) + " }\n";
        // Older kernels do not renew an element that exists.
        return add + "delete" + set + String.join(", ", texts) + " }\n" + add;
    }
}
