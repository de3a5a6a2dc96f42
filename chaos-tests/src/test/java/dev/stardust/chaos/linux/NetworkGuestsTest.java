package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Connects different kinds of guests and ports to a cluster network, whose hosts have a small MTU. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(900)
class NetworkGuestsTest {
    private static final String CONTAINER = "--runtime container --net cluster:lan ";

    private static NetworkHosts hosts;
    private static Operator user;
    private static String echo;

    @BeforeAll
    static void startServers() throws Exception {
        hosts = new NetworkHosts(4);
        user = hosts.start(1280);
        SmallKernel.buildBusybox(cli());
        importImage("musl");
        user.out("run -d --name echo --host node-3 " + CONTAINER + "box busybox nc -ll -p 80 -e cat");
        echo = user.of("echo", "address");
    }

    @AfterAll
    static void stopHosts() {
        if (hosts != null) {
            hosts.close();
        }
    }

    private static Cli cli() {
        return Cli.of(user.nodes(), user.at());
    }

    private static void importImage(String name) throws Exception {
        cli().runLong(
                        "image",
                        "import",
                        "--boot",
                        "--name",
                        name,
                        BuiltImages.file(name).toString())
                .ok();
    }

    @Test
    void muslResolvesShortFullAndOutsideNames() throws Exception {
        assertEquals(
                List.of(echo, echo, "unknown", NetworkHosts.PUBLIC + "3"),
                user.out("run --rm " + CONTAINER + "musl probe echo echo.lan.internal nobody other.test")
                        .lines()
                        .toList());
    }

    @Test
    void glibcResolvesOverTcp() throws Exception {
        importImage("nginx");
        user.out("run -d --name glibc -e RES_OPTIONS=use-vc " + CONTAINER + "nginx sleep 1000");
        String script = "for name in echo other.test; do bash -c \"exec 3<>/dev/tcp/$name/80\" && echo found; done;"
                + " grep '^Udp: [0-9]' /proc/net/snmp | cut -d ' ' -f 5";
        assertEquals("found\nfound\n0\n", user.shell("glibc", script), "the last line counts UDP packets");
        user.out("rm --force glibc");
    }

    @Test
    void systemdResolvedNeedsNoDhcpClient() throws Exception {
        importImage("resolved");
        cli().runLong(
                        "run",
                        "-d",
                        "--name",
                        "system",
                        "-m",
                        "512MiB",
                        "--cmdline",
                        "norandmaps",
                        "--net",
                        "cluster:lan",
                        "resolved")
                .ok();
        String script = "until grep -s 127.0.0.53 /etc/resolv.conf; do sleep 3; done >/dev/null;"
                + " getent ahostsv4 echo echo.lan.internal other.test | grep STREAM | cut -d ' ' -f 1";
        assertEquals(
                List.of(echo, echo, NetworkHosts.PUBLIC + "3"),
                cli().runLong("exec", "system", "sh", "-c", script)
                        .ok()
                        .out()
                        .lines()
                        .toList());
        user.out("rm --force system");
    }

    @Test
    void udpPortsAnswerEverywhereAndHostModeKeepsTheClientsAddress() throws Exception {
        user.out("run -d --name udp --host node-3 -p 7000:7/udp -p 7001:7/udp,mode=host " + CONTAINER + "musl probe");
        for (String host : List.of("node-1", "node-3")) {
            awaitReply(host, 7000, 1200, "1200 from 10.212.");
        }
        awaitReply("node-1", 7000, 4000, "4000 from 10.212.");
        awaitReply("node-3", 7001, 10, "10 from 10.217.4.1");
        String refusal = reply("node-1", 7001, 10);
        assertTrue(refusal.contains("PortUnreachable"), refusal);
        user.out("rm --force udp");
    }

    private static void awaitReply(String host, int port, int bytes, String start) {
        eventually("port " + port + " of " + host + " replies with " + start, () -> reply(host, port, bytes)
                .startsWith(start));
    }

    /** Returns the reply to a UDP packet, or the error. */
    private static String reply(String host, int port, int bytes) {
        try (DatagramSocket socket = new DatagramSocket()) {
            socket.connect(new InetSocketAddress(hosts.member(host).address(), port));
            socket.setSoTimeout(5_000);
            DatagramPacket packet = new DatagramPacket(new byte[bytes + 100], bytes);
            socket.send(packet);
            packet.setLength(100);
            socket.receive(packet);
            return new String(packet.getData(), 0, packet.getLength(), StandardCharsets.US_ASCII);
        } catch (IOException e) {
            return e.toString();
        }
    }

    @Test
    void largePacketsCrossTheSmallMtu() throws Exception {
        user.out("run -d --name sender --host node-1 --net cluster:lan busybox sleep 1000");
        assertEquals(
                "1000000\n",
                user.shell(
                        "sender",
                        "ping -c 3 -s 1342 echo >/dev/null && head -c 1000000 /dev/urandom | nc echo 80 | wc -c"));
        user.out("rm --force sender");
    }

    @Test
    void natGuestsReachTheOutsideButNoClusterAddress() throws Exception {
        String script = "busybox wget -qO- " + NetworkHosts.PUBLIC + "1; echo ping | busybox nc -w 5 " + echo
                + " 80 2>/dev/null | grep ping || echo refused";
        assertEquals(NetworkHosts.PAGE + "\nping\n", user.shell("echo", script), "a member");
        for (String guest : List.of("--runtime container box", "busybox")) {
            user.out("run -d --name outsider --host node-3 " + guest + " sleep 1000");
            assertEquals(NetworkHosts.PAGE + "\nrefused\n", user.shell("outsider", script), guest);
            user.out("rm --force outsider");
        }
    }

    @Test
    void aBundleOfAMemberRunsWithNat() throws Exception {
        Path bundle = user.nodes().directory().resolve("member.smolmachine");
        user.out("run -d --name member --net cluster:lan busybox sleep 1000");
        user.shell("member", "echo kept >/root/mark; sync");
        user.out("pack member -o " + bundle);
        user.type("run --name copy --net none " + bundle).refused(2, "omit --net none");
        user.out("run --name copy --net nat " + bundle);
        assertEquals(
                "kept\n" + NetworkHosts.PAGE + "\n",
                user.shell("copy", "cat /root/mark; wget -qO- " + NetworkHosts.PUBLIC + "1"));
        user.out("rm --force member copy");
    }
}
