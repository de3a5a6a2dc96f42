package dev.stardust.vm.network.overlay;

import static dev.stardust.vm.spec.network.Subnet.text;

import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.state.RouterEntry;
import java.util.Collection;
import java.util.stream.Collectors;

/**
 * Writes the node's nftables table in the host's own namespace. It passes published ports to the router, masquerades the
 * router's traffic, and keeps the host's NAT guests out of the cluster network.
 */
final class HostRules {
    private static final String TABLE =
            """
            table ip {table} {
              chain from_outside {
                type nat hook prerouting priority -100;
                ip daddr 127.0.0.0/8 accept
            {ports}  }
              chain from_host {
                type nat hook output priority -100;
            {ports}  }
              chain translate {
                type nat hook postrouting priority 100;
                oifname "{uplink}" ip saddr { 127.0.0.0/8, {router} } snat to {host}
                oifname != "{uplink}" ip saddr {router} masquerade
              }
              chain forward {
                type filter hook forward priority 0;
                iifname "{uplink}" ct state invalid drop
                iifname "sd*" ip daddr . udp dport { {tunnels} } drop
                ip daddr {vms} reject
                oifname "{uplink}" ct state established,related accept
                oifname "{uplink}" ct status dnat accept
                oifname "{uplink}" drop
              }
              chain input {
                type filter hook input priority 0;
                iifname "{uplink}" ct state invalid drop
                iifname "{uplinks}*" ct state new meta l4proto { tcp, udp } th dport {ownPorts} reject
                iifname "sd*" udp dport {tunnel} drop
                {onlyHosts}
              }
              chain output {
                type filter hook output priority 0;
                ip daddr {vms} reject
                ip daddr {router} ct state new ct status & dnat == 0 reject
                {onlyKernel}
              }
            }
            """;

    private HostRules() {}

    /** Returns the script that replaces the table atomically. */
    static String install(RouterNames names, RouterPlan plan, Collection<PortForward> ports) {
        String router = text(plan.ownAddress());
        int tunnel = plan.own().port();
        Collection<RouterEntry> hosts = plan.routers().values().stream()
                .filter(host -> host.address() != null)
                .toList();
        // VXLAN has no authentication. Only the kernel's own socket has no owner, which excludes QEMU and passt.
        String onlyKernel = "ip daddr . udp dport { {tunnels} } meta skuid >= 0 drop\n"
                + "    fib daddr type local udp dport {tunnel} meta skuid >= 0 drop";
        String onlyHosts = "udp dport {tunnel} ip saddr != { "
                + hosts.stream().map(RouterEntry::address).distinct().collect(Collectors.joining(", "))
                + " } drop\n    udp dport {tunnel} ip daddr != " + plan.own().address() + " drop";
        return remove(names)
                + TABLE.replace("{onlyKernel}", plan.isEncrypted() ? "" : onlyKernel)
                        .replace("{onlyHosts}", plan.isEncrypted() ? "" : onlyHosts)
                        .replace("{table}", names.hostTable())
                        .replace("{uplinks}", RouterNames.UPLINKS)
                        .replace("{uplink}", names.uplink())
                        .replace("{router}", router)
                        .replace("{host}", text(plan.uplinkAddress()))
                        .replace(
                                "{vms}",
                                text(plan.subnet().gateway()) + "-"
                                        + text(plan.subnet().lastVm()))
                        .replace("{ownPorts}", (tunnel - RouterPlan.NODE_PORTS + 1) + "-" + tunnel)
                        .replace("{tunnel}", Integer.toString(tunnel))
                        .replace(
                                "{tunnels}",
                                hosts.stream()
                                        .map(host -> host.address() + " . " + host.port())
                                        .distinct()
                                        .collect(Collectors.joining(", ")))
                        .replace(
                                "{ports}",
                                ports.stream()
                                        .map(port -> publish(port, router))
                                        .collect(Collectors.joining()));
    }

    private static String publish(PortForward port, String router) {
        return "    " + (port.everywhere() ? "fib daddr type local" : "ip daddr " + port.address()) + " "
                + port.transport() + " dport " + port.hostPort() + " dnat to " + router + "\n";
    }

    /** Declares the table first, so that the script also works if there is none. */
    static String remove(RouterNames names) {
        return "add table ip " + names.hostTable() + "\ndelete table ip " + names.hostTable() + "\n";
    }
}
