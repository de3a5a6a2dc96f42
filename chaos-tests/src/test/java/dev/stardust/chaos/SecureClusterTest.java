package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.JoinToken;
import dev.stardust.cluster.security.Trust;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.GuestThread;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.setup.launch.TokenFile;
import java.io.EOFException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.FutureTask;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Switches a cluster to TLS while a VM runs, then kills two of its three voters and recovers it. */
@Timeout(600)
class SecureClusterTest {
    private static final String GUEST = "fill_mib=4 ws_mib=2 rate_mibs=1 disk_kibs=64 disk_ws_mib=1 hb_ms=250";
    private static final int TLS_ALERT = 0x15;

    @Test
    void vmKeepsRunningThroughTlsSwitchRecoveryAndRestore(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory)
            throws Exception {
        try (TestCluster cluster = TestCluster.start(directory, 2, 19)) {
            LocalCluster nodes = cluster.nodes();
            Member first = nodes.member("node-1");
            Member second = nodes.member("node-2");
            Operator operator = new Operator(nodes, first);
            cluster.run("web", second, 32, GUEST);
            operator.type("cluster token").refused(6, "cluster secure");
            FutureTask<Cli.Answer> secure = begin(operator, "cluster secure");
            operator.at("node-2").await("/cluster", "", "{\"host\":\"node-2\",\"stage\":\"speaks\"}");
            assertEquals("hosts using TLS: node-1, node-2\n", secure.get().ok().out());
            assertEquals(
                    "node-1 accepts TLS\nnode-2 speaks TLS\nnode-1 refuses plain text\nnode-2 refuses plain text\n",
                    secure.get().err());
            assertTrue(operator.out("cluster status --node https://127.0.0.1:" + second.portBase())
                    .contains(", with TLS"));
            assertStrangersAreRefused(first, Trust.of(directory.resolve(TokenFile.AUTHORITY)));

            Member third = nodes.add("node-3", "127.0.0.1", LocalCluster.freePortBase(1), command -> command);
            nodes.start(third);
            nodes.awaitState(third, "standby", Operator.LIMIT_MS);
            String join = "cluster join 127.0.0.1:" + first.portBase();
            String expired = JoinToken.of(
                            Authority.parse(Files.readString(first.data().resolve("authority.key"))), Instant.now())
                    .text();
            String foreign = JoinToken.of(
                            Authority.make("other", Instant.now()),
                            Instant.now().plusSeconds(60))
                    .text();
            Operator there = operator.at("node-3");
            there.type(join + " --token " + expired).refused(6, "expired");
            there.type(join + " --token " + foreign).refused(6, "different cluster");
            there.out(join); // On one machine, the API token is enough.
            operator.out("run --name gone --memory 32MiB --host node-3 --restart always --args rate_mibs=0");
            operator.out("cluster backup " + directory.resolve("backup"));
            operator.out("rm --force gone");
            operator.type("cluster backup " + first.data().resolve("id.json"))
                    .refused(2, "only a new file or an earlier backup");
            operator.type("cluster restore " + directory.resolve("backup") + " --data " + first.data())
                    .refused(4, "is running: omit --data");
            operator.out("migrate web --to node-3");
            String worker = there.of("web", "workerPid");
            there.type("cluster recover --yes").refused(4, "has a majority");

            Operator.signal("STOP", LocalCluster.nodeProcesses(first));
            Operator.signal("STOP", LocalCluster.nodeProcesses(second));
            there.type("run --name more").refused(5, "no majority", "nothing was done");
            LocalCluster.killHost(first);
            LocalCluster.killHost(second);
            there.type("run --name more").refused(5, "no majority", "nothing was done");
            assertTrue(there.out("cluster status").contains("no majority of the voters is reachable"));
            // The CLI requests this list before each change, so it must not wait for a majority.
            assertTrue(there.get("/deployment-snapshots").isArray());
            there.await("/cluster/standing", "member", "false");
            there.type("run --name more").refused(5, "no majority", "cluster recover");
            assertTrue(there.out("ps").matches("(?s).*web +running.*"));
            assertTrue(there.out("cluster recover --yes").contains("will be marked dead: node-1, node-2"));
            there.out("run --name later --memory 32MiB --args rate_mibs=0");

            nodes.start(first);
            there.await("/cluster", "alive", "2");
            there.out("cluster restore --yes " + directory.resolve("backup"));
            operator.await("/vms/gone", "state", "failed");
            assertEquals(
                    "it was never started on this host", operator.of("gone", "reason"), "no restart must be pending");
            for (String vm : List.of("web", "later")) {
                operator.await("/vms/" + vm, "state", "running");
            }
            assertEquals("node-3 " + worker, operator.of("web", "host") + " " + operator.of("web", "workerPid"));
            assertEquals(
                    0,
                    GuestLog.read(third.serialLog("web")).last().orElseThrow().errors());
        }
    }

    @Test
    @Tag("soak")
    void interruptedTlsSwitchThatMissedAHostFinishesWithoutFailover(
            @TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory) throws Exception {
        try (TestCluster cluster = TestCluster.start(directory, 3, 19)) {
            LocalCluster nodes = cluster.nodes();
            Member first = nodes.member("node-1");
            Member second = nodes.member("node-2");
            Operator operator = new Operator(nodes, first);
            Operator last = operator.at("node-3");
            operator.with(
                            "deploy",
                            "{name: kept, vms: [{name: kept, count: 3, memory: 32MiB, restart: always, rebalance: false, args: rate_mibs=0}]}")
                    .ok();
            List<String> kept = List.of("kept-1", "kept-2", "kept-3");
            kept.forEach(operator::awaitFailoverReady);
            List<List<GuestThread>> guests = guests(nodes, kept);
            cluster.run("web", second, 32, GUEST);

            FutureTask<Cli.Answer> broken = begin(operator, "cluster secure");
            last.await("/cluster/standing", "tls", "speaks");
            LocalCluster.killNode(first);
            assertNotEquals(0, broken.get().code());
            nodes.start(first);
            for (Member member : nodes.members()) {
                operator.at(member.name()).await("/cluster/standing", "member", "true");
            }
            String status = last.out("cluster status");
            assertTrue(
                    status.contains("partly switched")
                            && status.contains("node-2 accepts TLS")
                            && status.contains("node-3 speaks TLS"),
                    status);
            last.type("cluster token").refused(6, "half switched");
            last.out("migrate web --to node-3");
            last.out("migrate web --to node-2");

            // From here on, each restart loses the quorum.
            Operator.signal("TERM", LocalCluster.nodeProcesses(second));
            eventually("the node process of node-2 has exited", () -> LocalCluster.nodeProcesses(second)
                    .isEmpty());
            assertEquals(
                    "hosts using TLS: node-1, node-3\nnode-2 did not respond: start its node, then run"
                            + " 'stardust cluster secure' again\n",
                    last.out("cluster secure"));
            assertTrue(last.out("cluster status").contains("node-2 accepts TLS"));
            nodes.start(second);
            nodes.awaitState(second, "starting", Operator.LIMIT_MS);
            assertEquals(
                    "node-2 refuses plain text\n",
                    operator.type("cluster secure").ok().err());

            assertTrue(last.out("cluster status").contains(", with TLS"));
            kept.forEach(operator::awaitFailoverReady);
            assertEquals(guests, guests(nodes, kept));
            assertStrangersAreRefused(second, Trust.of(directory.resolve(TokenFile.AUTHORITY)));
        }
    }

    private static FutureTask<Cli.Answer> begin(Operator operator, String line) {
        FutureTask<Cli.Answer> answer = new FutureTask<>(() -> operator.type(line));
        new Thread(answer, line).start();
        return answer;
    }

    /** For each of these VMs, the threads that run it anywhere. */
    private static List<List<GuestThread>> guests(LocalCluster nodes, List<String> vms) {
        return vms.stream()
                .map(vm -> nodes.members().stream()
                        .flatMap(member -> GuestThread.of(member.data(), vm).stream())
                        .toList())
                .toList();
    }

    /** A client that trusts the CA but has neither a certificate nor the token gets nothing. */
    private static void assertStrangersAreRefused(Member node, SSLContext stranger) throws IOException {
        HttpsURLConnection api = (HttpsURLConnection) URI.create("https://127.0.0.1:" + node.portBase() + "/v1/vms")
                .toURL()
                .openConnection();
        api.setSSLSocketFactory(stranger.getSocketFactory());
        assertEquals(401, api.getResponseCode());
        for (int port : List.of(node.portBase() + 1, node.portBase() + 2)) {
            try (SSLSocket socket = (SSLSocket) stranger.getSocketFactory().createSocket("127.0.0.1", port)) {
                socket.setSoTimeout(20_000);
                assertFalse(
                        assertThrows(IOException.class, () -> {
                                    socket.startHandshake();
                                    if (socket.getInputStream().read() < 0) {
                                        throw new EOFException();
                                    }
                                })
                                instanceof SocketTimeoutException,
                        "port " + port + " keeps a connection without a client certificate open");
            }
            try (Socket plain = new Socket(InetAddress.getLoopbackAddress(), port)) {
                plain.setSoTimeout(20_000);
                plain.getOutputStream().write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
                int answer = plain.getInputStream().read();
                assertTrue(answer < 0 || answer == TLS_ALERT, "port " + port + " responds to plain text");
            }
        }
    }
}
