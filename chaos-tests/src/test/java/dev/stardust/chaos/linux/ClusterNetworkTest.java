package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Runs a web tier and a database on the cluster network of three hosts, and disturbs them while clients write rows. */
@Tag("linux-portable")
@Timeout(900)
@ExtendWith(SharedCluster.class)
@Order(3)
class ClusterNetworkTest {
    /** Each replica of web passes one row to db, which stores and returns it. */
    private static final String SHOP =
            """
            name: shop
            network: shop
            update: {healthyS: 0}
            vms:
              - name: web
                count: 3
                spread: true
                runtime: container
                image: box
                env: {VERSION: "%d"}
                ports: ["8080:80"]
                health: {port: 80, intervalS: 1, timeoutS: 30}
                command: [busybox, nc, -ll, -p, "80", -e, sh, -c, "read row && echo $row | busybox nc db 5432"]
              - name: db
                image: busybox
                restart: always
                aliases: [store]
                hosts: {host.docker.internal: host-gateway}
                ports: ["5432:5432"]
                health: {port: 5432, intervalS: 2, timeoutS: 60}
                volumes: [{name: rows, path: /data, size: 16MiB, durability: replicated}]
                command: [nc, -ll, -p, "5432", -e, sh, -c, "while read row; do echo $row >>/data/rows; sync; echo $row; done"]
            """;

    private static final String SERVER = "busybox nc -ll -p 80 -e cat";

    /** Defines 'page HOST', which prints a web page or "refused", and 'addresses NAME'. */
    private static final String TOOLS =
            """
            page() { busybox wget -qO- $1 2>/dev/null || echo refused; }
            addresses() { busybox nslookup -type=a $1 2>/dev/null | grep ^Address.*10.212.*[0-9]$ | grep -v :53 | wc -l; }
            """;

    /** Defines 'ask PORT', which prints the response of the server at host-gateway, or "refused". */
    private static final String ASK_HOST =
            """
            gateway=$(busybox awk '$2 == "host.docker.internal" {print $1}' /etc/hosts)
            ask() { busybox nc $gateway $1 </dev/null 2>/dev/null || echo refused; }
            """;

    @Test
    void applicationServesThroughMovesUpdatesAndFailures(NetworkHosts hosts) throws Exception {
        try (hosts;
                RowWriter writer = new RowWriter()) {
            Operator user = hosts.user();
            String deployed = user.with("deploy", SHOP.formatted(1)).ok().out();
            assertEquals(
                    1,
                    deployed.lines()
                            .filter(line -> line.matches(".* 80/tcp +0.0.0.0:8080 +every host"))
                            .count(),
                    deployed);
            String address = user.of("db", "address");
            awaitPort(hosts, "node-1", 8080);
            awaitPort(hosts, "node-2", 5432);
            assertNamesResolve(user);
            assertStrangerIsIsolated(user, hosts);
            assertHostGatewayFollowsTheRules(user, hosts);
            assertHostGatewayOfQemuFollowsTheVm(user);
            assertOnlyOutsideConnectionsKeepAVmInPlace(user);

            String first = hosts.member("node-1").address();
            writer.start(first, 8080, 1, 200).start(first, 8080, 1, 4_000).start(first, 8080, 1, 4_000);
            writer.start(hosts.member("node-2").address(), 5432, Integer.MAX_VALUE, 200);
            writer.assertUnharmedBy("the start");
            for (String target :
                    user.of("db", "host").equals("node-3") ? List.of("node-2", "node-3") : List.of("node-3")) {
                user.out("migrate db --to " + target);
                writer.assertUnharmedBy("a migration");
                assertEquals(target + "\n", user.shell("db", ASK_HOST + "ask 9000"));
            }
            user.with("deploy", SHOP.formatted(2)).ok();
            writer.assertUnharmedBy("a rolling update");
            LocalCluster.killNode(hosts.member("node-1"));
            writer.assertUnharmedBy("the death of a node");
            restart(user, hosts.member("node-1"));
            writer.assertUnharmedBy("the restart of a node");
            Set<String> lost = new HashSet<>(writer.finish());

            user.awaitFailoverReady("db");
            LocalCluster.killHost(hosts.member("node-3"));
            eventually("db has failed over", () -> !user.of("db", "host").equals("node-3"));
            awaitPort(hosts, "node-1", 8080);
            assertEquals(address, user.of("db", "address"));
            user.shell("db", "cat /data/rows").lines().forEach(lost::remove);
            assertEquals(Set.of(), lost);
            String report = user.type("doctor --no-boot").out();
            assertTrue(report.contains("the node is dead") && !report.contains("gets no reply"), report);
        }
    }

    private static void restart(Operator user, Member node) throws Exception {
        user.nodes().start(node);
        user.nodes().awaitState(node, "member", Operator.LIMIT_MS);
    }

    /** Waits until a port on a host's loopback address returns a line. */
    private static void awaitPort(NetworkHosts hosts, String host, int port) {
        eventually("port " + port + " answers on " + host, () -> echo(hosts, host, port)
                .equals("ping\n"));
    }

    private static String echo(NetworkHosts hosts, String host, int port) {
        return hosts.on(host, "echo ping | timeout 30 busybox nc 127.0.0.1 " + port + " || true");
    }

    private static void assertNamesResolve(Operator user) throws Exception {
        assertEquals(
                "3\n1\n1\n1\n0\n" + NetworkHosts.PAGE + "\n",
                user.shell(
                        "web-1",
                        TOOLS
                                + "for name in web web-2 db.shop.internal store nobody.shop.internal; do addresses $name; done;"
                                + " page other.test"));
    }

    /** Each host returns its name on the ports 9000 and 9001. */
    private static void assertHostGatewayFollowsTheRules(Operator user, NetworkHosts hosts) throws Exception {
        for (String host : List.of("node-1", "node-2", "node-3")) {
            for (int port = 9000; port <= 9001; port++) {
                hosts.serveOn(host, "busybox", "nc", "-ll", "-p", Integer.toString(port), "-e", "echo", host);
            }
            eventually(() -> assertEquals(host + "\n", echo(hosts, host, 9000)));
            eventually(() -> assertEquals(host + "\n", echo(hosts, host, 9001)));
        }
        Member own = hosts.member("node-2");
        String run = "run --rm --host node-2 --add-host host.docker.internal:host-gateway ";
        String container = run + "--runtime container --net cluster:shop ";
        String script = ASK_HOST + "echo $(ask 9000; ask 9001; ask " + own.portBase() + ")";
        assertEquals(
                "node-2 refused refused\n",
                runScript(user, container + "--egress host.docker.internal:9000 --egress 9001", script));
        assertEquals("node-2 node-2 refused\n", runScript(user, container + "--egress " + own.address(), script));
        assertEquals("refused refused refused\n", runScript(user, container + "--egress none", script));
        assertEquals("node-2\n", runScript(user, run + "--runtime container", ASK_HOST + "ask 9000"), "with NAT");
        assertEquals(
                "refused\n",
                user.shell("web-1", "busybox nc -w 2 10.212.0.1 9000 </dev/null 2>/dev/null || echo refused"));
        assertEquals(
                "ping\n",
                user.shell("db", ASK_HOST + "echo ping | nc $gateway 8080"),
                "a published port answers on the host");
    }

    private static String runScript(Operator user, String run, String script) throws Exception {
        return Cli.of(user.nodes(), user.at())
                .run(Stream.concat(Stream.of(run.split(" ")), Stream.of("box", "sh", "-c", script))
                        .toArray(String[]::new))
                .ok()
                .out();
    }

    private static void assertHostGatewayOfQemuFollowsTheVm(Operator user) throws Exception {
        user.out("run -d --name nat --host node-1 --add-host host.docker.internal:host-gateway busybox sleep 9999");
        eventually(() -> assertEquals("node-1\n", user.shell("nat", ASK_HOST + "ask 9000")));
        user.out("migrate nat --to node-2");
        assertEquals("node-2\n", user.shell("nat", ASK_HOST + "ask 9000"));
        assertEquals("1\n", user.shell("nat", "grep -c -w avx2 /proc/cpuinfo"));
        user.out("rm --force nat");
    }

    private static void assertOnlyOutsideConnectionsKeepAVmInPlace(Operator user) throws Exception {
        String connect = "sleep 300 2>/dev/null | nc %s >/dev/null 2>&1 & echo $!";
        String toPeer = user.shell("db", connect.formatted("web-1 80")).strip();
        eventually(() -> {
            JsonNode devices = user.get("/vms/db/devices");
            assertTrue(devices.findPath("tcp_external_connections").asInt() > 0, devices::toString);
            assertEquals(0, devices.findPath("tcp_outgoing_connections").asInt(-1), devices::toString);
        });
        String toHost =
                user.shell("db", ASK_HOST + connect.formatted("$gateway 8080")).strip();
        eventually(() -> {
            String plan = user.out("rebalance --dry-run");
            assertTrue(plan.contains("db stays: it has open connections to the outside"), plan);
        });
        user.shell("db", "kill " + toPeer + " " + toHost);
    }

    private static void assertStrangerIsIsolated(Operator user, NetworkHosts hosts) throws Exception {
        String run = "run -d --runtime container --net cluster:other --host node-2 ";
        user.type(run + "-p 8080:80 box " + SERVER).refused(125, "already publishes");
        Member own = hosts.member("node-2");
        user.out(run + "--name stranger -p 80 --egress *.example.test:80 --egress " + own.address() + " box " + SERVER);
        int free = user.get("/vms/stranger").at("/ports/0/hostPort").asInt();
        awaitPort(hosts, "node-1", free);
        assertEquals(
                "refused\n",
                hosts.on(
                        "node-1",
                        "busybox nc " + own.address() + " " + free + " </dev/null 2>/dev/null || echo refused"));
        String script = TOOLS
                + """
                for name in one.example.test two.example.test private.example.test other.test %s3; do page $name; done
                addresses db
                for target in '%s 5432' '%s %d'; do busybox nc $target </dev/null 2>/dev/null || echo refused; done
                """
                        .formatted(NetworkHosts.PUBLIC, user.of("db", "address"), own.address(), own.portBase());
        assertEquals(
                List.of(
                        NetworkHosts.PAGE,
                        NetworkHosts.PAGE,
                        "refused",
                        "refused",
                        "refused",
                        "0",
                        "refused",
                        "refused"),
                user.shell("stranger", script).lines().toList());
        String shown = user.out("inspect stranger");
        assertTrue(shown.lines().anyMatch(line -> line.matches("refusedPackets +[1-9][0-9]*")), shown);
        assertEquals(
                "refused\n",
                hosts.on(
                        "node-2",
                        "ip route add 10.212.0.0/24 dev $(ip -o link | grep -o 'sdu[0-9a-f]*'); busybox nc "
                                + user.of("db", "address")
                                + " 5432 </dev/null 2>/dev/null || echo refused; ip route del 10.212.0.0/24"));
        user.type("network rm other").refused(4, "stranger");
        user.out("rm --force stranger");
        user.out("network rm other");
    }

    @Test
    @Tag("soak")
    void guestsSleepCloneAndOutlastTheMajorityBehindWireGuard() throws Exception {
        try (NetworkHosts hosts = new NetworkHosts(2);
                RowWriter writer = new RowWriter()) {
            Operator user = hosts.start();
            SmallKernel.buildBusybox(Cli.of(user.nodes(), user.at()));
            hosts.on("node-1", "ip route add 10.212.7.0/24 dev eth0");
            String run = "run -d --name echo --host node-1 --net cluster:lan -p 7000:80 -p 127.0.0.1:7001:80 busybox "
                    + SERVER;
            Cli.Answer clash = user.type(run);
            assertNotEquals(0, clash.code());
            assertTrue(clash.err().contains("10.212.7.0/24") && clash.err().contains("network-subnet"), clash.err());
            hosts.on("node-1", "ip route del 10.212.7.0/24");
            eventually(
                    "node-1 has no clash",
                    () -> !user.get("/networks/lan").toString().contains("overlaps"));
            user.out(run);
            awaitPort(hosts, "node-2", 7001);
            assertEquals(
                    "refused\n",
                    hosts.on(
                            "node-1",
                            "busybox nc " + hosts.member("node-2").address()
                                    + " 7001 </dev/null 2>/dev/null || echo refused"));

            user.out("sleep echo");
            assertEquals("ping\n", echo(hosts, "node-3", 7000));
            user.out("clone echo --name copy");
            String copy = user.of("copy", "address");
            assertNotEquals(user.of("echo", "address"), copy);
            assertTrue(user.shell("copy", "ip -4 address show eth0").contains(copy + "/16"));
            assertEquals("ping\n", user.shell("copy", "echo ping | nc echo 80"));
            assertEquals(
                    "lost\n",
                    user.shell(
                            "copy",
                            "ip address add 10.212.9.9/32 dev eth0; ping -c 1 -W 3 -I 10.212.9.9 echo >/dev/null || echo lost"));
            user.out("rm --force copy");

            hosts.on("node-2", "nft flush ruleset");
            awaitPort(hosts, "node-2", 7000);
            assertDoctorNamesBrokenPaths(user, hosts);

            writer.start(hosts.member("node-2").address(), 7000, Integer.MAX_VALUE, 100);
            writer.assertUnharmedBy("the start");
            hosts.typeOn("node-1", "cluster secure");
            writer.assertUnharmedBy("the switch to TLS");
            eventually("the tunnel is encrypted", () -> hosts.on(
                            "node-1",
                            "nsenter --net=/run/netns/stardust-$(ip -o link | grep -o 'sdu[0-9a-f]*' | cut -c 4-) wg show all latest-handshakes")
                    .lines()
                    .anyMatch(line -> !line.endsWith("\t0")));
            hosts.typeOn(
                    "node-1", "run -d --name client --host node-3 --runtime container --net cluster:lan box " + SERVER);
            ProcessHandle client = ProcessHandle.allProcesses()
                    .filter(process -> process.info()
                            .commandLine()
                            .orElse("")
                            .contains("stardust-shim " + hosts.member("node-3").vmDirectory("client")))
                    .flatMap(ProcessHandle::descendants)
                    .filter(process -> process.info().commandLine().orElse("").endsWith("-e cat"))
                    .findFirst()
                    .orElseThrow();
            LocalCluster.killNode(hosts.member("node-1"));
            LocalCluster.killNode(hosts.member("node-3"));
            writer.assertUnharmedBy("the loss of the majority");
            assertEquals(
                    "ping\n",
                    hosts.on(
                            "node-3",
                            "echo ping | nsenter --all -t " + client.pid() + " /bin/busybox nc echo.lan.internal 80"));
            assertFalse(writer.finish().isEmpty());
        }
    }

    private static void assertDoctorNamesBrokenPaths(Operator user, NetworkHosts hosts) throws Exception {
        int tunnel = hosts.member("node-3").portBase() + 4;
        hosts.on("node-3", "iptables -I INPUT -p udp --dport " + tunnel + " -j DROP");
        hosts.limitPath("node-2", 1400);
        String report = user.type("doctor").out().lines().map(String::strip).collect(Collectors.joining(" "));
        assertTrue(report.contains("Open UDP port " + tunnel), report);
        assertTrue(report.contains("--mtu 140"), report);
        hosts.on("node-3", "iptables -F INPUT");
        hosts.limitPath("node-2", 1500);
    }
}
