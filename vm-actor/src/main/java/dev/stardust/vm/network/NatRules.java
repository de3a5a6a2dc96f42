package dev.stardust.vm.network;

import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.Subnet;
import java.util.List;
import java.util.function.BiPredicate;
import java.util.stream.Collectors;

/**
 * Generates the {@code nft -f} script that atomically replaces a node's NAT table. Guests can reach whatever the host
 * can reach, masqueraded as the host, apart from {@link LinkLocal} addresses. The host can reach all guests, and other machines can reach only published ports.
 */
final class NatRules {
    private NatRules() {}

    static String table(String bridge) {
        return "stardust_" + bridge;
    }

    /** @param published whether a port may be forwarded */
    static String install(
            String bridge,
            Subnet subnet,
            LinkLocal linkLocal,
            List<GuestNic> nics,
            HostPorts relays,
            BiPredicate<GuestNic, PortForward> published) {
        String ports = ports(nics, relays, published);
        return remove(bridge)
                + """
                table ip %s {
                %s  chain from_outside {
                    type nat hook prerouting priority dstnat; policy accept;
                %s  }
                  chain from_host {
                    type nat hook output priority -100; policy accept;
                %s  }
                  chain to_outside {
                    type nat hook postrouting priority srcnat; policy accept;
                    ip saddr %s ip daddr != %s masquerade
                  }
                  chain forward {
                    type filter hook forward priority filter; policy accept;
                    iifname "%s" ip saddr != %s drop
                    iifname "%s" tcp flags & (syn | rst) == syn tcp option maxseg size set rt mtu
                    oifname "%s" tcp flags & (syn | rst) == syn tcp option maxseg size set rt mtu
                    iifname "%s" accept
                    oifname "%s" ct state established,related accept
                    oifname "%s" ct status dnat accept
                    oifname "%s" drop
                  }
                }
                """
                        .formatted(
                                table(bridge),
                                linkLocal(bridge, linkLocal),
                                ports,
                                ports,
                                subnet,
                                subnet,
                                bridge,
                                subnet,
                                bridge,
                                bridge,
                                bridge,
                                bridge,
                                bridge,
                                bridge);
    }

    /** Filters before routing and DNAT, because the host may own such an address or redirect it to a local service. */
    private static String linkLocal(String bridge, LinkLocal linkLocal) {
        String exceptions = linkLocal.allowed().stream()
                .map(one -> "    ip daddr " + one.range()
                        + (one.port() == 0 ? "" : " meta l4proto { tcp, udp } th dport " + one.port()) + " accept\n")
                .collect(Collectors.joining());
        return """
                  chain link_local {
                    type filter hook prerouting priority mangle; policy accept;
                    iifname != "%s" accept
                    ct direction reply accept
                %s    ip daddr %s reject with icmp type admin-prohibited
                  }
                """
                .formatted(bridge, exceptions, LinkLocal.RANGE);
    }

    private static String ports(List<GuestNic> nics, HostPorts relays, BiPredicate<GuestNic, PortForward> published) {
        StringBuilder text = new StringBuilder();
        for (GuestNic nic : nics) {
            for (PortForward port : nic.ports()) {
                if (port.onlyLoopback()) {
                    continue; // The kernel cannot forward loopback traffic safely; see HostPorts.
                }
                if (!published.test(nic, port)) {
                    continue;
                }
                text.append("    ip daddr ")
                        .append(port.everywhere() ? "!= 127.0.0.0/8 fib daddr type local" : port.address())
                        .append(' ')
                        .append(port.transport())
                        .append(" dport ")
                        .append(port.hostPort())
                        .append(" dnat to ")
                        .append(relays.destination(nic, port))
                        .append('\n');
            }
        }
        return text.toString();
    }

    /** Returns a script that deletes the table. It declares the table first, so that it also works if there is none. */
    static String remove(String bridge) {
        return "table ip " + table(bridge) + " {\n}\ndelete table ip " + table(bridge) + "\n";
    }
}
