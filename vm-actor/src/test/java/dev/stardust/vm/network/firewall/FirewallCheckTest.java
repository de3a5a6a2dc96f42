package dev.stardust.vm.network.firewall;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.stream.Collectors;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/** Uses the default rules of ufw 0.36.2 and firewalld 1.3.3, and the rules that the suggested commands add. */
class FirewallCheckTest {
    private static final String ALL =
            "the firewall of this host drops DHCP requests from guests, DNS requests from guests,"
                    + " outgoing traffic from guests, traffic to published ports; allow this traffic with: ";

    private static String file(String name) throws IOException {
        try (InputStream in = FirewallCheckTest.class.getResourceAsStream("/firewalls/" + name)) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    /** Returns the rules without those that were added for the bridge. */
    private static String fresh(String rules) {
        return rules.lines().filter(line -> !line.contains("sdbr0")).collect(Collectors.joining("\n"));
    }

    @Test
    void ufwBlocksEverythingUntilSuggestedCommandsRun() throws IOException {
        String rules = file("ufw.rules");
        assertEquals(
                ALL + "ufw allow in on sdbr0 to any port 53,67 proto udp; ufw route allow in on sdbr0;"
                        + " ufw route allow out on sdbr0",
                FirewallCheck.ofNat("sdbr0", fresh(rules), ""));
        assertEquals("", FirewallCheck.ofNat("sdbr0", rules, ""));
        assertTrue(FirewallCheck.ofNat("sdbr07710", rules, "").contains("ufw allow in on sdbr07710 to"));
    }

    @Test
    void firewalldAllowsOnlyPublishedPortsUntilSuggestedCommandRuns() throws IOException {
        String rules = file("firewalld.json");
        assertEquals(
                "the firewall of this host drops DHCP requests from guests, DNS requests from guests, outgoing"
                        + " traffic from guests; allow this traffic with: firewall-cmd --permanent --zone=trusted"
                        + " --change-interface=sdbr0 && firewall-cmd --reload",
                FirewallCheck.ofNat("sdbr0", "", fresh(rules)));
        assertEquals("", FirewallCheck.ofNat("sdbr0", "", rules));
    }

    @Test
    void suggestsRulesInDockerUserChain() {
        String docker =
                """
                *filter
                :INPUT ACCEPT [0:0]
                :FORWARD DROP [0:0]
                :DOCKER-USER - [0:0]
                -A FORWARD -j DOCKER-USER
                -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
                -A FORWARD -i docker0 ! -o docker0 -j ACCEPT
                %s-A DOCKER-USER -j RETURN
                COMMIT
                """;
        assertEquals(
                "the firewall of this host drops outgoing traffic from guests, traffic to published ports;"
                        + " allow this traffic with: iptables -I DOCKER-USER -i sdbr0 -j ACCEPT; iptables -I DOCKER-USER"
                        + " -o sdbr0 -j ACCEPT",
                FirewallCheck.ofNat("sdbr0", docker.formatted(""), ""));
        String mended = "-A DOCKER-USER -o sdbr0 -j ACCEPT\n-A DOCKER-USER -i sdbr0 -j ACCEPT\n";
        assertEquals("", FirewallCheck.ofNat("sdbr0", docker.formatted(mended), ""));
    }

    @Test
    void reportsCustomRulesThatBlockTraffic() {
        String chain = "{\"nftables\": [{\"chain\": {\"family\": \"inet\", \"table\": \"filter\", \"name\": \"input\","
                + " \"type\": \"filter\", \"hook\": \"input\", \"policy\": \"drop\"}}";
        String rule =
                ", {\"rule\": {\"family\": \"inet\", \"table\": \"filter\", \"chain\": \"input\", \"expr\": [{\"match\":"
                        + " {\"op\": \"%s\", \"left\": {\"meta\": {\"key\": \"iifname\"}}, \"right\": \"%s\"}}, {\"accept\": null}]}}";
        assertTrue(FirewallCheck.ofNat("sdbr0", "", chain + rule.formatted("==", "eth0") + "]}")
                .endsWith("nft insert rule inet filter input iifname sdbr0 udp dport '{ 53, 67 }' accept"));
        assertEquals("", FirewallCheck.ofNat("sdbr0", "", chain + rule.formatted("==", "sdbr*") + "]}"));
        assertEquals("", FirewallCheck.ofNat("sdbr0", "", chain + rule.formatted("!=", "eth0") + "]}"));
        assertEquals(
                "the firewall of this host drops DNS requests from guests; allow this traffic with:"
                        + " iptables -I INPUT -i sdbr0" + " -p udp -m multiport --dports 53,67 -j ACCEPT",
                FirewallCheck.ofNat(
                        "sdbr0",
                        "*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -i eth0 -j DROP\n-A INPUT -p tcp -m tcp --tcp-flags"
                                + " SYN,ACK SYN -j DROP\n-A INPUT ! -i lo -p udp -m udp --dport 50:60 -m comment --comment \"a -j b\""
                                + " -j REJECT --reject-with icmp-port-unreachable\nCOMMIT\n",
                        ""));
    }

    @Test
    void checksTrafficBetweenGuestsOnABridge() throws IOException {
        assertEquals(
                "the firewall of this host drops traffic between machines on the bridge br0; allow this"
                        + " traffic with:" + " ufw route allow in on br0",
                FirewallCheck.ofBridge("br0", file("ufw.rules"), ""));
        assertEquals("", FirewallCheck.ofBridge("sdbr0", file("ufw.rules"), ""));
    }

    @Test
    void emptyRulesetReportsNoProblem() {
        assertEquals("", FirewallCheck.ofNat("sdbr0", "", ""));
        assertEquals(
                "", FirewallCheck.ofNat("sdbr0", "*nat\n:INPUT DROP [0:0]\n", "{\"nftables\": [{\"metainfo\": {}}]}"));
    }

    @Property(tries = 500, seed = "1")
    void toleratesArbitraryInput(@ForAll String one, @ForAll String other) {
        FirewallCheck.ofNat("sdbr0", "*filter\n:INPUT DROP\n-A INPUT " + one, other);
    }
}
