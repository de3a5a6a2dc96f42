package dev.stardust.vm.spec.network;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.platform.RunsIn;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The settings of a VM's interface on the cluster network. A VM has one such interface, its first, however many networks
 * it joins. The constructor validates all text, because it ends up in firewall rules.
 *
 * @param networks the private networks that the VM joins; empty only for a VM in or from a bundle that has not started yet
 * @param names its DNS names besides the VM's own name: the name of its replica group, and its aliases
 * @param prefix the start of the VM's name and of its networks' names that DNS queries may omit; may be empty
 * @param egress the {@link EgressRule}s for traffic to the outside; null if all is allowed
 * @param http the requests that the ingress passes to the VM. Only the settings of a {@code NetworkMember} have them: a VM's
 *     entry stores them in its {@code RunPolicy}, because a change needs no restart
 */
@RunsIn(NODE)
public record ClusterInterface(
        List<String> networks,
        List<String> names,
        String prefix,
        List<PublishedPort> ports,
        List<String> egress,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<HttpRoute> http) {
    /** The tunnels between hosts need 130 bytes of an Ethernet packet. */
    public static final int DEFAULT_MTU = 1370;

    /** Guests search this domain, so no network can be named {@code stardust}. */
    public static final String SEARCH_DOMAIN = "stardust.internal";

    public static final Pattern NETWORK = Pattern.compile("(?!stardust$)[a-z0-9][a-z0-9-]{0,62}");
    public static final String NETWORK_RULE =
            "a network name of 1 to 63 characters from a-z, 0-9 and -, other than 'stardust'";
    public static final Pattern DNS_NAME = Pattern.compile("(?=.{1,120}$)[a-z0-9_-]{1,63}(\\.[a-z0-9_-]{1,63})*");

    public ClusterInterface {
        networks = List.copyOf(networks);
        names = names == null ? List.of() : List.copyOf(names);
        prefix = prefix == null ? "" : prefix;
        ports = ports == null ? List.of() : List.copyOf(ports);
        http = http == null ? List.of() : List.copyOf(http);
        if (!networks.stream().allMatch(NETWORK.asMatchPredicate())
                || !names.stream().allMatch(DNS_NAME.asMatchPredicate())) {
            throw new IllegalArgumentException("invalid name of a cluster network or an alias");
        }
        if (egress != null) {
            egress = List.copyOf(egress);
            egress.forEach(EgressRule::parse);
        }
    }

    /**
     * Returns the settings of a clone, which joins the same networks but takes no traffic from the original. A VM from a
     * bundle gets a network of its own name.
     */
    public ClusterInterface forCopy(String vm) {
        List<String> joined = networks.isEmpty() && NETWORK.matcher(vm).matches() ? List.of(vm) : networks;
        if (joined.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "cannot name a network after VM " + vm + ": choose another name for the VM, or name its network");
        }
        return new ClusterInterface(joined, List.of(), prefix, List.of(), egress, List.of());
    }

    /** Returns the settings of a VM that also answers to the names of {@code vm}, which has these settings. */
    public ClusterInterface standingInFor(String vm) {
        return new ClusterInterface(networks, List.copyOf(namesOf(vm)), prefix, ports, egress, http);
    }

    public ClusterInterface withHttp(List<HttpRoute> routes) {
        return new ClusterInterface(networks, names, prefix, ports, egress, routes);
    }

    public ClusterInterface withPorts(List<PublishedPort> others) {
        return new ClusterInterface(networks, names, prefix, others, egress, http);
    }

    /** Returns the settings without aliases and published ports. */
    public ClusterInterface withoutService() {
        return new ClusterInterface(networks, List.of(), prefix, List.of(), egress, List.of());
    }

    /** Returns the settings for a bundle, which name no network, alias or port of the cluster that runs it. */
    public ClusterInterface forBundle() {
        return new ClusterInterface(List.of(), List.of(), "", List.of(), egress, List.of());
    }

    /** Returns these settings for a copy. It keeps the original's egress rules unless it has its own. */
    public ClusterInterface inheriting(ClusterInterface original) {
        return new ClusterInterface(
                networks,
                names,
                prefix.isEmpty() && networks.equals(original.networks) ? original.prefix : prefix,
                ports,
                egress == null ? original.egress : egress,
                http);
    }

    /** Returns the interface as {@code run --net} names it. A bundle's interface has no networks yet. */
    public String label() {
        return networks.isEmpty() ? "cluster" : "cluster:" + String.join(",", networks);
    }

    /** Returns the parsed {@link #egress}; empty if all traffic is allowed, and if none is. */
    public List<EgressRule> egressRules() {
        return egress == null
                ? List.of()
                : egress.stream().map(EgressRule::parse).toList();
    }

    /** Returns all DNS names of the VM that has this interface. */
    public Set<String> namesOf(String vm) {
        Set<String> all = new LinkedHashSet<>(names);
        all.add(vm);
        all.add(shortName(vm));
        return all;
    }

    /** Returns the name of a VM or a network without the {@link #prefix}. */
    public String shortName(String name) {
        return name.startsWith(prefix) ? name.substring(prefix.length()) : name;
    }
}
