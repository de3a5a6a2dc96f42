package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.chaos.linux.ContainerArchive;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.HostKey;
import dev.stardust.cluster.security.JoinToken;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.cluster.security.Trust;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.resource.Clusters;
import java.io.IOException;
import java.net.InetAddress;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Shares a cluster with a limited token, then loses a host and follows the procedure for that. */
@Timeout(900)
class TeamTest {
    private static final String GUEST = "ws_mib=2 rate_mibs=1 disk_kibs=64 disk_ws_mib=1 hb_ms=250";
    private static final String SMALL = " --memory 32MiB --args rate_mibs=0";

    private LocalCluster nodes;
    private Operator admin;

    @Test
    void sharesAClusterAndShutsALostHostOut(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory)
            throws Exception {
        try (TestCluster cluster = TestCluster.start(directory, 1, 19)) {
            nodes = cluster.nodes();
            admin = new Operator(nodes, nodes.member("node-1"));
            admin.type("token create ann").refused(6, "need TLS", "cluster secure");
            admin.out("cluster secure");
            String stateless = admin.out("cluster token").strip();
            assertEquals("hosts that require host keys: node-1\n", admin.out("cluster secure --host-keys"));
            Operator second = standby("node-2");
            Operator third = standby("node-3");
            join(second, stateless).refused(6, "used up");
            String once = admin.out("cluster token").strip();
            join(second, once).ok();
            join(third, once).refused(6, "used up");
            Clusters.Token replayed =
                    new Clusters.Token(once, keyOf(second.at().data()).fingerprint());
            eventually("the spent token is refused for the key that has used it", () -> isRefused(replayed));
            join(third, admin.out("cluster token --uses 2").strip()).ok();
            cluster.run("web", second.at(), 32, GUEST);

            Cli ann = assertLimitedOperator(second);
            // Both read the whole cluster state, which now has tokens, join tokens and host keys.
            admin.out("prune");
            admin.out("cluster check");

            admin.out("cluster backup " + directory.resolve("backup"));
            admin.out("token revoke ann");
            eventually(() -> ann.run("ps").refused(6, "token ann is revoked"));
            Path lost = loseHost(third);
            assertShutOut(lost, second.at());

            admin.out("migrate web --to node-1");
            admin.out("cluster restore --yes " + directory.resolve("backup"));
            assertEquals("", admin.out("token ls -q"));
            assertShutOut(lost, admin.at());
            assertEquals("running", admin.of("web", "state"));
            assertEquals(
                    0,
                    GuestLog.read(admin.at().serialLog("web"))
                            .last()
                            .orElseThrow()
                            .errors());
        }
    }

    @Test
    @Tag("soak")
    void rotatesTheTokenAndTheCaWhileClientsAndMigrationsRun(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory)
            throws Exception {
        try (TestCluster cluster = TestCluster.start(directory, 3, 20)) {
            nodes = cluster.nodes();
            admin = new Operator(nodes, nodes.member("node-1"));
            admin.out("cluster secure --host-keys");
            Member third = nodes.member("node-3");
            cluster.run("web", admin.at(), 32, GUEST);
            cluster.run("db", third, 32, GUEST);
            String worker = admin.of("db", "workerPid");
            AtomicReference<Cli> client = new AtomicReference<>(logIn("client", "--role administrator", admin));
            AtomicInteger moves = new AtomicInteger();
            AtomicBoolean done = new AtomicBoolean();
            FutureTask<Void> work = new FutureTask<>(() -> {
                while (!done.get()) {
                    client.get()
                            .run("migrate", "web", "--to", "node-" + (2 - moves.get() % 2))
                            .ok();
                    client.get().run("ps").ok();
                    moves.incrementAndGet();
                }
                return null;
            });
            new Thread(work, "client").start();
            try {
                awaitMove(moves, work);
                admin.out("token rotate");
                admin.out("cluster rotate-ca");
                awaitMove(moves, work);
                // A login lasts for one rotation.
                client.set(logIn("again", "--role administrator", admin));
                awaitMove(moves, work);
                LocalCluster.killNode(third);
                admin.out("token rotate");
                admin.out("cluster rotate-ca");
                awaitMove(moves, work);
                admin.startNode(third);
                awaitMove(moves, work);
            } finally {
                done.set(true);
                work.get();
            }
            assertEquals(worker, admin.of("db", "workerPid"));
            admin.out("prune");
            for (String vm : List.of("web", "db")) {
                assertEquals("running", admin.of(vm, "state"));
            }
            admin.out("migrate web --to node-3");
            assertEquals("node-3", admin.at("node-3").of("web", "host"));
            assertEquals(
                    Files.readString(admin.at().data().resolve("authority.pem")),
                    Files.readString(third.data().resolve("authority.pem")));
            for (String vm : List.of("web", "db")) {
                eventually(
                        vm + " reports",
                        () -> GuestLog.read(third.serialLog(vm)).last().isPresent());
                assertEquals(
                        0,
                        GuestLog.read(third.serialLog(vm)).last().orElseThrow().errors());
            }
        }
    }

    /** Waits for a migration that starts after this call. */
    private static void awaitMove(AtomicInteger moves, Future<?> work) {
        int wanted = moves.get() + 2;
        eventually("a migration", () -> moves.get() >= wanted || work.isDone());
    }

    private Operator standby(String name) throws IOException {
        Member member = nodes.add(name, "127.0.0.1", LocalCluster.freePortBase(1), command -> command);
        nodes.start(member);
        nodes.awaitState(member, "standby", Operator.LIMIT_MS);
        return admin.at(name);
    }

    private Cli.Answer join(Operator node, String token) throws Exception {
        return node.type("cluster join 127.0.0.1:" + admin.at().portBase() + " --token " + token);
    }

    private Cli remote() {
        return new Cli(
                Map.of("XDG_CONFIG_HOME", nodes.directory().resolve("config").toString()));
    }

    private Cli logIn(String name, String rights, Operator node) throws Exception {
        JsonNode created = admin.type("token create " + name + " " + rights + " -o json")
                .ok()
                .json();
        Path token = Files.writeString(
                nodes.directory().resolve(name),
                "\uFEFF" + created.path("token").asText() + "\r\n");
        eventually(() -> assertTrue(node.out("token ls -q").lines().anyMatch(name::equals)));
        String address = "127.0.0.1:" + node.at().portBase();
        Cli user = remote();
        user.fed(token, "login", address).refused(6, created.path("fingerprint").asText());
        user.fed(
                        Files.writeString(nodes.directory().resolve("wrong"), "wrong"),
                        "login",
                        address,
                        "--fingerprint",
                        created.path("fingerprint").asText())
                .refused(6, "the token is wrong or incomplete");
        user.fed(
                        token,
                        "login",
                        address,
                        "--fingerprint",
                        created.path("fingerprint").asText())
                .ok();
        return user;
    }

    private Cli assertLimitedOperator(Operator node) throws Exception {
        Cli ann = logIn("ann", "--role operator --prefix ann", node);
        String doctor = ann.run("doctor", "--no-boot").out();
        assertTrue(doctor.contains("not the cluster of the context"), doctor);
        assertTrue(ann.run("whoami").ok().out().contains("role:    operator"));

        ann.run(("run --name ann-1 --host node-2" + SMALL).split(" ")).ok();
        assertEquals("ann-1\n", ann.run("ps", "-q").ok().out());
        assertEquals("node-2", admin.of("ann-1", "host"));
        assertNotEquals(admin.of("web", "workerPid"), admin.of("ann-1", "workerPid"));
        ann.run("clone", "web", "--name", "ann-2").refused(6, "limited to names that start with 'ann'");
        ann.run(("run --name ann-2 --net nat" + SMALL).split(" ")).refused(6, "--allow-nat");
        admin.out("run --name ann-nat --net nat" + SMALL);
        ann.run("clone", "ann-nat", "--name", "ann-2").refused(6, "--allow-nat");
        ann.run("cp", "ann-nat:/etc/passwd", nodes.directory().resolve("passwd").toString())
                .refused(6, "cannot act inside");
        ann.run("port-forward", "web", ":80").refused(6, "limited to names that start with 'ann'");
        assertOwnImagesAreFound(ann);
        ann.run("drain", "node-1").refused(6, "needs the role administrator");
        ann.run("rm", "--force", "ann-1", "ann-nat").ok();
        String audit = admin.out("audit --token ann");
        assertTrue(
                audit.matches("(?s).*node-2 +ann +127.0.0.1 +accepted +POST /vms ann-1.*refused +POST /clones.*"),
                audit);
        return ann;
    }

    /** This cluster has no kernel and the ISO is no ISO, so both commands fail after they have found their image. */
    private void assertOwnImagesAreFound(Cli ann) throws Exception {
        Path archive = ContainerArchive.write(nodes.directory().resolve("app.tar"), "{}");
        ann.run("load", "-i", archive.toString()).ok();
        ann.run("run", "--net", "none", "app", "true").refused(125, "kernel");
        Path iso = Files.write(nodes.directory().resolve("disc.iso"), new byte[1 << 20]);
        ann.run("run", "-d", iso.toString()).refused(1, "the CD of VM ann-disc is not an ISO");
    }

    /** Returns a copy of the lost host's credentials. */
    private Path loseHost(Operator host) throws Exception {
        Path copy = Files.createDirectory(nodes.directory().resolve("lost"));
        Files.copy(nodes.tokenFile(), copy.resolve("token"));
        for (String file : List.of("host.key", "authority.key", "authority.pem")) {
            Files.copy(host.at().data().resolve(file), copy.resolve(file));
        }
        LocalCluster.killHost(host.at());
        admin.await("/cluster", "alive", "2");
        try (RaftConnection lost = raftConnection(copy);
                RaftConnection member = raftConnection(nodes.member("node-2").data())) {
            assertTrue(lost.responds());
            admin.out("node rm --force node-3");
            eventually("the end of the lost host's connection", () -> !lost.responds());
            assertTrue(member.responds());
        }
        assertFalse(admin.out("token rotate").contains("did not respond"));
        assertFalse(admin.out("cluster rotate-ca").contains("did not respond"));
        Process again = nodes.start(host.at());
        assertEquals(6, again.waitFor());
        assertTrue(Files.readString(host.at().data().resolve("node.log")).contains("this host was removed"));
        return copy;
    }

    private RaftConnection raftConnection(Path data) throws IOException {
        Authority authority = Authority.parse(Files.readString(data.resolve("authority.key")));
        return new RaftConnection(
                credentials(
                                authority,
                                keyOf(data),
                                Set.of(keyOf(admin.at().data()).fingerprint()))
                        .context(),
                HostAddress.ofPortBase("127.0.0.1", admin.at().portBase()).raftPort());
    }

    /** Tries the lost host's own key, a new key under its CA, and its root token. As a control, a member's key connects. */
    private void assertShutOut(Path lost, Member at) throws Exception {
        Authority authority = Authority.parse(Files.readString(lost.resolve("authority.key")));
        HostAddress ports = HostAddress.ofPortBase("127.0.0.1", at.portBase());
        Set<String> members = Set.of(
                keyOf(nodes.member("node-1").data()).fingerprint(),
                keyOf(nodes.member("node-2").data()).fingerprint());
        Authority current = Authority.parse(Files.readString(at.data().resolve("authority.key")));
        for (int port : List.of(ports.arteryPort(), ports.raftPort())) {
            assertTrue(connects(credentials(current, keyOf(at.data()), members), port), "a member at " + port);
        }
        for (HostKey key : List.of(keyOf(lost), HostKey.create())) {
            for (Authority signer : List.of(authority, current)) {
                Credentials stranger = credentials(signer, key, members);
                assertFalse(connects(stranger, ports.arteryPort()));
                assertFalse(connects(stranger, ports.raftPort()));
                assertThrows(
                        CliException.class,
                        () -> new ApiClient("127.0.0.1:" + at.portBase(), "", stranger.context()).get("/node"));
            }
        }
        // The handshake still succeeds, because the old CA has signed the new one.
        remote().run(
                        "ps",
                        "--node",
                        "https://127.0.0.1:" + at.portBase(),
                        "--token-file",
                        lost.resolve("token").toString())
                .refused(6, "wrong or missing API token");
        String forged = JoinToken.of(authority, Instant.now().plusSeconds(60)).text();
        assertTrue(isRefused(new Clusters.Token(forged, HostKey.create().fingerprint())));
    }

    private boolean isRefused(Clusters.Token token) {
        try {
            new ApiClient(
                            "127.0.0.1:" + admin.at().portBase(),
                            "",
                            Trust.pinned(certificate -> certificate.getBasicConstraints() >= 0))
                    .ask(Clusters.ENROL, token);
            return false;
        } catch (CliException e) {
            return e.getMessage().contains("used up");
        }
    }

    private static HostKey keyOf(Path data) throws IOException {
        return HostKey.parse(Files.readString(data.resolve("host.key")));
    }

    private static Credentials credentials(Authority authority, HostKey key, Set<String> trusted) {
        Credentials credentials = new Credentials(authority, "127.0.0.1", Instant::now, TlsStage.REQUIRES, key);
        credentials.admitOnly(trusted);
        return credentials;
    }

    /** With TLS 1.3, a client learns of its refusal only when it reads. A server that accepts it sends data, or waits. */
    private static boolean connects(Credentials credentials, int port) {
        try (SSLSocket socket = (SSLSocket)
                credentials.context().getSocketFactory().createSocket(InetAddress.getLoopbackAddress(), port)) {
            SSLParameters parameters = socket.getSSLParameters();
            parameters.setApplicationProtocols(new String[] {"h2"});
            socket.setSSLParameters(parameters);
            socket.startHandshake();
            socket.setSoTimeout(3_000);
            return socket.getInputStream().read() >= 0;
        } catch (SocketTimeoutException e) {
            return true;
        } catch (IOException e) {
            return false;
        }
    }
}
