package dev.stardust.vm.network;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.InterfaceNames;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.NicSpec;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.Subnet;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** Tests the generated rules, commands and names, without changing the host. */
class PlansTest {
    private static final Subnet SUBNET = Subnet.parse("10.213.0.0/20");

    private static GuestNic nic(String vm, int index, String address, PortForward... ports) {
        String mac = "02:00:00:00:00:0" + (index + 1);
        return new GuestNic(
                vm, index, "sdt" + index, null, "sdbr0", mac, 1500, address + "/20", "10.213.0.1", List.of(ports));
    }

    @Test
    void rulesReplaceTheTableAtomically() {
        String expected =
                """
                table ip stardust_sdbr0 {
                }
                delete table ip stardust_sdbr0
                table ip stardust_sdbr0 {
                  chain link_local {
                    type filter hook prerouting priority mangle; policy accept;
                    iifname != "sdbr0" accept
                    ct direction reply accept
                    ip daddr 169.254.0.0/16 reject with icmp type admin-prohibited
                  }
                  chain from_outside {
                    type nat hook prerouting priority dstnat; policy accept;
                    ip daddr != 127.0.0.0/8 fib daddr type local tcp dport 8080 dnat to 10.213.0.2:80
                  }
                  chain from_host {
                    type nat hook output priority -100; policy accept;
                    ip daddr != 127.0.0.0/8 fib daddr type local tcp dport 8080 dnat to 10.213.0.2:80
                  }
                  chain to_outside {
                    type nat hook postrouting priority srcnat; policy accept;
                    ip saddr 10.213.0.0/20 ip daddr != 10.213.0.0/20 masquerade
                  }
                  chain forward {
                    type filter hook forward priority filter; policy accept;
                    iifname "sdbr0" ip saddr != 10.213.0.0/20 drop
                    iifname "sdbr0" tcp flags & (syn | rst) == syn tcp option maxseg size set rt mtu
                    oifname "sdbr0" tcp flags & (syn | rst) == syn tcp option maxseg size set rt mtu
                    iifname "sdbr0" accept
                    oifname "sdbr0" ct state established,related accept
                    oifname "sdbr0" ct status dnat accept
                    oifname "sdbr0" drop
                  }
                }
                """;
        List<GuestNic> nics =
                List.of(nic("web", 0, "10.213.0.2", new PortForward(8080, 80)), nic("db", 1, "10.213.0.3"));
        assertEquals(
                expected,
                NatRules.install(
                        "sdbr0", SUBNET, LinkLocal.BLOCKED, nics, new HostPorts(vm -> null), (guest, port) -> true));
    }

    @Test
    void parsesPortMappings() {
        assertEquals(List.of(new PortForward(8080, 80)), PortForward.parse(" 8080:80/TCP "));
        assertEquals(
                List.of(new PortForward(53, 53, "0.0.0.0", "udp"), new PortForward(54, 54, "0.0.0.0", "udp")),
                PortForward.parse("0.0.0.0:53-54:53-54/udp"));
        for (String written : List.of("8080:80", "127.0.0.1:8080:80", "192.0.2.1:53:5353/udp")) {
            assertEquals(written, PortForward.parse(written).get(0).toString());
        }
        for (String wrong : List.of(
                "",
                "0",
                "80:0",
                "80:",
                "65536",
                "82-80",
                "0-1:80-81",
                "::80",
                "80:65536",
                ":80:80",
                "localhost:80:80",
                "1.2.3:80:80",
                "1.2.3.256:80:80",
                "[::1]::80",
                "[::]:80:80",
                "::1:80:80",
                "80:80/",
                "80-81:80",
                "127.0.0.1:80")) {
            assertThrows(IllegalArgumentException.class, () -> PortForward.parse(wrong), wrong);
        }
    }

    @Test
    void eachNetworkTypePublishesPortsOnRequestedAddresses() {
        List<PortForward> ports = List.of(
                new PortForward(80, 8080, "0.0.0.0", null),
                new PortForward(81, 81, "192.0.2.1", null),
                new PortForward(53, 5353, "127.0.0.1", "udp"));
        GuestNic nic = nic("web", 0, "10.213.0.2", ports.toArray(PortForward[]::new));
        String rules = NatRules.install(
                "sdbr0", SUBNET, LinkLocal.BLOCKED, List.of(nic), new HostPorts(vm -> null), (guest, port) -> true);
        assertTrue(rules.contains("ip daddr != 127.0.0.0/8 fib daddr type local tcp dport 80 dnat to 10.213.0.2:8080"));
        assertTrue(rules.contains("ip daddr 192.0.2.1 tcp dport 81 dnat to 10.213.0.2:81"));
        assertTrue(!rules.contains("5353"), rules);
        GuestNic passt =
                new GuestNic("web", 0, null, "/x/web.sock", null, nic.mac(), 1500, nic.address(), nic.gateway(), ports);
        List<String> command = PasstNetwork.command(passt, 1000);
        assertEquals(
                List.of("--tcp-ports", "80:8080", "--tcp-ports", "192.0.2.1/81:81", "--udp-ports", "127.0.0.1/53:5353"),
                command.subList(command.size() - 6, command.size()));
    }

    @Test
    void dhcpServerKnowsEachGuestAndIsBoundToTheBridge() {
        List<GuestNic> nics = List.of(nic("web", 0, "10.213.0.2"), nic("web", 1, "10.213.0.3"));
        assertEquals("02:00:00:00:00:01,10.213.0.2,web\n02:00:00:00:00:02,10.213.0.3\n", Dnsmasq.hosts(nics));
        List<String> command = Dnsmasq.command(Path.of("/run/x"), "sdbr0", SUBNET);
        assertTrue(command.containsAll(List.of(
                "--interface=sdbr0",
                "--except-interface=lo",
                "--bind-interfaces",
                "--dhcp-range=10.213.0.0,static,255.255.240.0,1h",
                "--dhcp-hostsfile=/run/x/hosts")));
    }

    @Property(seed = "1")
    void namesFitAndAddressesAreLocalUnicast(@ForAll String nodeId, @ForAll String vm, @ForAll int index) {
        String prefix = InterfaceNames.tapPrefix(nodeId);
        assertTrue((prefix + 99_999).length() <= InterfaceNames.MAX_LENGTH);
        assertTrue(prefix.matches("sd[0-9a-f]{7}t"));
        String mac = InterfaceNames.mac(nodeId, vm, index);
        assertEquals(mac, InterfaceNames.mac(nodeId, vm, index));
        assertEquals(2, Integer.parseInt(mac.substring(0, 2), 16) & 3);
        assertEquals(new NicSpec(null, mac, 1500, List.of()).mac(), mac);
    }

    @Test
    void namesAndAddressesDifferPerNodeAndVm() {
        assertNotEquals(InterfaceNames.tapPrefix("a"), InterfaceNames.tapPrefix("b"));
        assertNotEquals(InterfaceNames.mac("a", "vm", 0), InterfaceNames.mac("b", "vm", 0));
        assertNotEquals(InterfaceNames.mac("a", "vm", 0), InterfaceNames.mac("a", "vm", 1));
        assertEquals("t1", InterfaceNames.freeTap("t", Set.of("t0", "t2")));
    }

    @Test
    void impossibleSpecsAreRefused() {
        for (String bridge : List.of("", "0br", "a bridge", "br;reboot", "sixteen-letters-", "br/0")) {
            assertThrows(IllegalArgumentException.class, () -> NicSpec.bridged(bridge), bridge);
        }
        for (String mac : List.of("", "03:00:00:00:00:01", "02:00:00:00:00", "02:00:00:00:00:0G", "2:0:0:0:0:1")) {
            assertThrows(IllegalArgumentException.class, () -> new NicSpec(null, mac, 1500, List.of()), mac);
        }
        assertThrows(IllegalArgumentException.class, () -> new NicSpec(null, null, 67, List.of()));
        List<PortForward> ports = List.of(new PortForward(80, 80));
        assertThrows(IllegalArgumentException.class, () -> new NicSpec("br0", null, 1500, ports));
        assertThrows(IllegalArgumentException.class, () -> new PortForward(-1, 80));
        assertThrows(
                IllegalArgumentException.class, () -> new NicSpec(null, null, 1500, List.of(new PortForward(0, 80))));
        assertThrows(IllegalArgumentException.class, () -> new PortForward(80, 65_536));
    }

    @Test
    void parsesIpLinkOutput() {
        HostLinks links =
                HostLinks.parse("[{\"ifname\":\"br0\",\"address\":\"02:00:00:00:00:01\",\"ifalias\":\"x\"},{},"
                        + "{\"ifname\":\"br1\",\"address\":\"02:00:00:00:00:02\"}]");
        assertEquals(new HostLinks.Link("02:00:00:00:00:01", "x"), links.link("br0"));
        assertEquals(new HostLinks.Link("02:00:00:00:00:02", ""), links.link("br1"));
        assertThrows(NetworkException.class, () -> HostLinks.parse("Device does not exist"));
    }

    @Test
    void hostRestrictionsAreReportedWithARemedy() {
        Exception taps = assertThrows(NetworkException.class, () -> TapDevices.requireTaps(Path.of("/dev/net/none")));
        assertTrue(taps.getMessage().contains("'modprobe tun'"), taps.getMessage());
        String denied = PasstNetwork.refused(
                        Path.of("/data/run/passt"),
                        new NetworkException("passt failed: UNIX socket bind: Permission denied"))
                .getMessage();
        assertTrue(denied.contains("add the line 'owner /data/run/passt/** rw,' to its profile"), denied);
    }

    @Test
    void errorNamesTheMissingOrFailedProgram() {
        ProcessRunner runner = new ProcessRunner();
        Exception absent = assertThrows(NetworkException.class, () -> runner.run("no-such-program"));
        assertTrue(
                absent.getMessage().startsWith("cannot run no-such-program: install the package"), absent.getMessage());
        Exception failed = assertThrows(NetworkException.class, () -> runner.run("ls", "/no/such/file"));
        assertTrue(failed.getMessage().contains("No such file"), failed.getMessage());
        assertEquals("a\nb", runner.run(List.of("cat"), "a\nb"));
    }
}
