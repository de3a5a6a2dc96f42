package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.JoinToken;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.api.ApiAuth;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.api.access.AuditLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.launch.TokenFile;
import dev.stardust.vm.worker.client.WorkerLauncher;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NodeKeysTest {
    @TempDir
    Path directory;

    private Settings settings(String name) throws IOException {
        return Settings.parse(
                new String[] {
                    "--data", Files.createDirectories(directory.resolve(name)).toString(), "--name", name
                },
                Map.of());
    }

    private static NodeKeys secured(Settings settings) throws IOException {
        NodeKeys keys = new NodeKeys(settings, "the cluster's token");
        keys.adopt(Authority.make("cluster", Instant.now()));
        return keys;
    }

    @Test
    void rejectsADifferentAuthorityAndAcceptsTheSameAgain() throws IOException {
        Settings settings = settings("member");
        NodeKeys keys = secured(settings);
        Authority first = keys.authority();
        AuthorityInstaller securing = new AuthorityInstaller(
                settings,
                new ClusterSession(
                        settings, keys, new Identity("member-1", "cluster", "member-1"), WorkerLauncher.processes()),
                keys);
        String second = Authority.make("cluster", Instant.now()).secretText();

        assertEquals(
                ErrorCode.CONFLICT,
                assertThrows(ClusterException.class, () -> securing.adopt(second))
                        .code());
        securing.adopt(first.secretText());
        assertEquals(first.certificate(), new NodeKeys(settings, "").authority().certificate());
    }

    @Test
    void aFailedJoinRestoresTheNodesOwnSecrets() throws IOException {
        NodeKeys cluster = secured(settings("member"));
        Routes member = new Routes()
                .on(
                        Clusters.ENROL,
                        call -> CompletableFuture.completedStage(
                                new Clusters.Keys(cluster.authority().secretText(), cluster.token())))
                .on(
                        Clusters.STANDING,
                        call -> CompletableFuture.completedStage(new Clusters.Standing(
                                "member-1", "cluster", 0, 0, true, false, "requires", null, 0, null, Map.of())))
                .on(
                        Nodes.CLUSTER,
                        call -> CompletableFuture.failedStage(new ClusterException(ErrorCode.REFUSED, "not just now")));
        Settings settings = settings("new");
        String own = TokenFile.loadOrCreate(settings.tokenFile());
        int port = LocalCluster.freePortBase(1);
        Nodes.Join join = new Nodes.Join(
                "127.0.0.1:" + port,
                JoinToken.of(cluster.authority(), Instant.now().plusSeconds(600))
                        .text());
        try (ApiServer api = new ApiServer(member, authOf(settings("cluster"), cluster));
                NodeService node =
                        new NodeService(settings, new Identity("new-1", "", ""), own, WorkerLauncher.processes())) {
            api.start("127.0.0.1", port);
            CompletableFuture<?> joined =
                    node.routes().ask(Nodes.JOIN, Call.of(join, Map.of())).toCompletableFuture();

            assertEquals(
                    "not just now",
                    assertThrows(CompletionException.class, joined::join)
                            .getCause()
                            .getMessage());
            assertEquals(own, node.auth().token());
            assertEquals(Optional.empty(), node.auth().tls());
        }
        assertEquals(own, TokenFile.loadOrCreate(settings.tokenFile()));
        assertNull(new NodeKeys(settings, own).credentials());
        assertFalse(Files.exists(settings.data().resolve(TokenFile.AUTHORITY)));
    }

    @Test
    void aFailedJoinKeepsTheCertificateNextToASharedTokenFile() throws IOException {
        NodeKeys cluster = secured(settings("member"));
        Path token = settings("member").tokenFile();
        NodeKeys joining = new NodeKeys(
                Settings.parse(
                        new String[] {"--data", settings("new").data().toString(), "--token-file", token.toString()},
                        Map.of()),
                cluster.token());
        joining.adopt(cluster.authority());
        joining.revert(cluster.token(), null);
        assertTrue(Files.exists(token.resolveSibling(TokenFile.AUTHORITY)));
    }

    @Test
    void aJoinSendsTheApiTokenToAnotherMachineOnlyIfThatIsAllowed() throws IOException {
        JoinTokens tokens = new JoinTokens(null, null, null);
        String why = assertThrows(ClusterException.class, () -> tokens.fetchWithApiToken("198.51.100.1:7700", false))
                .getMessage();
        assertTrue(why.contains("--token") && why.contains("--insecure"), why);
        tokens.fetchWithApiToken("198.51.100.1:7700", true);
    }

    @Test
    void aHalfSwitchedNodeKeepsItsStageAndAdmitsNoHost() throws IOException {
        Settings settings = settings("member");
        Authority authority = Authority.make("cluster", Instant.now());
        new NodeKeys(settings, "").adopt(authority, TlsStage.SPEAKS);

        NodeKeys keys = new NodeKeys(settings, "");
        assertEquals(TlsStage.SPEAKS, keys.stage());
        AuthorityInstaller securing = new AuthorityInstaller(settings, null, keys);
        securing.step(new Clusters.Step("accepts", null));
        assertEquals(TlsStage.SPEAKS, keys.stage());
        assertEquals(
                ErrorCode.REFUSED,
                assertThrows(ClusterException.class, () -> new JoinTokens(null, keys, null)
                                .create(new Clusters.Lifetime(60)))
                        .code());

        keys.adopt(authority, TlsStage.REQUIRES);
        assertEquals(TlsStage.REQUIRES, new NodeKeys(settings, "").stage());
    }

    /** Returns the door of a node that is in no cluster. */
    static ApiAuth authOf(Settings settings, NodeKeys keys) {
        return new NodeAuth(
                settings,
                keys,
                new ClusterSession(settings, keys, new Identity("node-1", "", ""), null),
                new AuditLog(settings.data().resolve("audit"), Clock.systemUTC(), () -> 0));
    }
}
