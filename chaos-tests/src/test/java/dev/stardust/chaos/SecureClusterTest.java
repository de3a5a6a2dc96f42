package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.JoinToken;
import dev.stardust.cluster.security.Trust;
import dev.stardust.ops.demo.GuestLog;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import dev.stardust.ops.launch.TokenFile;
import java.io.EOFException;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** A cluster is encrypted while its VM runs, loses two of its three voters, and comes back. */
@Timeout(600)
class SecureClusterTest {
    private static final String GUEST = "fill_mib=4 ws_mib=2 rate_mibs=1 disk_kibs=64 disk_ws_mib=1 hb_ms=250";

    @Test
    void aClusterIsSecuredRecoveredAndRestoredWhileItsVmRunsOn(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path folder)
            throws Exception {
        try (TestCluster cluster = TestCluster.start(folder, 2, 19)) {
            LocalCluster nodes = cluster.nodes();
            Member first = nodes.member("node-1");
            Member second = nodes.member("node-2");
            Operator operator = new Operator(nodes, first);
            cluster.run("web", second, 32, GUEST);
            operator.type("cluster token").refused(6, "cluster secure");
            assertEquals("with TLS: node-1, node-2\n", operator.out("cluster secure"));
            assertTrue(operator.out("cluster status --node https://127.0.0.1:" + second.portBase())
                    .contains("with TLS"));
            assertStrangersAreRefused(first, Trust.of(folder.resolve(TokenFile.AUTHORITY)));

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
            there.type(join).refused(6, "--token");
            there.type(join + " --token " + expired).refused(6, "expired");
            there.type(join + " --token " + foreign).refused(6, "another cluster");
            there.out(join + " --token " + operator.out("cluster token").strip());
            operator.out("cluster backup " + folder.resolve("backup"));
            operator.out("migrate web --to node-3");
            String worker = there.of("web", "workerPid");
            there.type("cluster recover --yes").refused(4, "has a majority");

            LocalCluster.killHost(first);
            LocalCluster.killHost(second);
            there.type("run --name more").refused(5, "no majority", "nothing was done");
            assertTrue(there.out("cluster status").contains("no majority answers"));
            there.await("/cluster/standing", "member", "false");
            there.type("run --name more").refused(5, "no majority", "cluster recover");
            assertTrue(there.out("ps").matches("(?s).*web +running.*"));
            assertTrue(there.out("cluster recover --yes").contains("dead from then on: node-1, node-2"));
            there.out("run --name later --memory 32MiB --args rate_mibs=0");

            nodes.start(first);
            there.await("/cluster", "alive", "2");
            there.out("cluster restore --yes " + folder.resolve("backup"));
            for (String vm : List.of("web", "later")) {
                operator.await("/vms/" + vm, "state", "running");
            }
            assertEquals("node-3 " + worker, operator.of("web", "host") + " " + operator.of("web", "workerPid"));
            assertEquals(
                    0,
                    GuestLog.read(third.serialLog("web")).last().orElseThrow().errors());
        }
    }

    /** Who knows the authority, and has no certificate of it and no token, gets nothing. */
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
                        "port " + port + " waits for what a stranger says");
            }
        }
    }
}
