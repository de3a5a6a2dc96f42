package dev.stardust.chaos.lab.cases;

import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LabGuest;
import dev.stardust.chaos.lab.LinuxCase;
import dev.stardust.chaos.net.Network;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.network.ProcessRunner;
import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.NicSpec;
import dev.stardust.vm.spec.network.PortForward;
import java.time.Duration;
import java.util.List;

/**
 * Tests a Linux guest with a NAT network and a bridged network. Through NAT, the guest must get a DHCP lease, reach the
 * host and an outside peer, and be reachable on a forwarded port. On an existing bridge, it must reach the host and
 * exchange data with a peer. Afterwards only that bridge may remain on the host.
 */
final class NetworksCase implements LinuxCase {
    private static final String VM = "linux";
    private static final String SUBNET_OUTSIDE = "198.51.100.";
    private static final String HOST_OUTSIDE = SUBNET_OUTSIDE + 1;
    private static final int FORWARDED = 8080;
    private static final String SUBNET_OF_BRIDGE = "10.67.0.";
    private static final String GUEST_ON_BRIDGE = SUBNET_OF_BRIDGE + 9;
    private static final String MAC_ON_BRIDGE = "02:53:44:00:00:07";

    @Override
    public String name() {
        return "networks";
    }

    @Override
    public boolean hasNodeParts() {
        return true;
    }

    @Override
    public Duration limit() {
        return Duration.ofMinutes(5);
    }

    @Override
    public String guestCommands() {
        return NetworkPeer.COMMANDS
                + """
                load virtio_mmio
                load virtio_net
                ping_host() { ping -c 3 -W 5 "$2" | grep -q ' 0% packet loss' && echo "$1 pinged the host"; }
                cat > /bin/dhcp-event <<'END'
                #!/bin/sh
                if [ "$1" = bound ]; then
                  ip addr add "$ip/$mask" dev "$interface"
                  ip route add default via "$router"
                  echo "$router" > /tmp/router
                  echo "dhcp: $ip/$mask via $router"
                fi
                END
                chmod +x /bin/dhcp-event
                ip link set eth0 up
                udhcpc -i eth0 -n -q -t 10 -s /bin/dhcp-event > /tmp/udhcpc 2>&1
                grep '^dhcp: ' /tmp/udhcpc || cat /tmp/udhcpc
                ping_host nat "$(cat /tmp/router)"
                meet nat 198.51.100.2
                echo "bridged address: $(cat /sys/class/net/eth1/address)"
                ip addr add 10.67.0.9/24 dev eth1
                ip link set eth1 up
                ping_host bridged 10.67.0.1
                meet bridged 10.67.0.2
                """;
    }

    @Override
    public void run(LabContext lab) throws Exception {
        HostNetwork host = GuestNetwork.of(lab, name());
        try (Network outside = Network.create("labout", SUBNET_OUTSIDE);
                Network bridge = Network.create("labbr", SUBNET_OF_BRIDGE)) {
            NetworkPeer stranger = new NetworkPeer("nat", outside.add("x"));
            NetworkPeer neighbour = new NetworkPeer("bridged", bridge.add("x"));
            try {
                GuestNic nat = host.attach(VM, 0, nat(), null);
                GuestNic bridged = host.attach(
                        VM, 1, new NicSpec(bridge.bridge(), MAC_ON_BRIDGE, NicSpec.DEFAULT_MTU, List.of()), null);
                LabGuest guest = lab.start(
                        LinuxGuest.spec(lab, VM),
                        List.of(GuestNetwork.device("nat", nat), GuestNetwork.device("bridged", bridged)));
                behindNat(guest, nat, stranger);
                onBridge(guest, neighbour);
                guest.awaitEnd();
            } finally {
                host.detach(VM);
            }
            LabContext.check(
                    GuestNetwork.exists(bridge.bridge()),
                    "detaching the VM removed a bridge that Stardust did not create");
        }
        LabContext.check(
                !GuestNetwork.exists(GuestNetwork.NAT_BRIDGE), "the NAT bridge still exists after the VM was detached");
        LabContext.check(
                !new ProcessRunner().run("nft", "list", "tables").contains(GuestNetwork.NAT_BRIDGE),
                "the nftables rules still exist after the VM was detached");
    }

    private static NicSpec nat() {
        return new NicSpec(
                null, null, NicSpec.DEFAULT_MTU, List.of(new PortForward(FORWARDED, NetworkPeer.GUEST_PORT)));
    }

    private static void behindNat(LabGuest guest, GuestNic nic, NetworkPeer stranger) throws Exception {
        LabContext.check(
                guest.awaitLine("dhcp: ").equals("dhcp: " + nic.address() + " via " + nic.gateway()),
                "the guest's DHCP lease does not match " + nic);
        guest.awaitLine("nat pinged the host");
        stranger.exchange(guest, HOST_OUTSIDE, HOST_OUTSIDE, FORWARDED);
    }

    private static void onBridge(LabGuest guest, NetworkPeer neighbour) throws Exception {
        LabContext.check(
                guest.awaitLine("bridged address: ").equals("bridged address: " + MAC_ON_BRIDGE),
                "the guest's MAC address differs from the configured one");
        guest.awaitLine("bridged pinged the host");
        neighbour.exchange(guest, GUEST_ON_BRIDGE, GUEST_ON_BRIDGE, NetworkPeer.GUEST_PORT);
    }
}
