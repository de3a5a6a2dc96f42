package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.s3.S3Server;
import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.client.IngressConfig;
import dev.stardust.ops.client.IngressRoute;
import dev.stardust.ops.client.StardustClient;
import dev.stardust.vm.state.CertificateEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.xbill.DNS.AAAARecord;
import org.xbill.DNS.DClass;
import org.xbill.DNS.Flags;
import org.xbill.DNS.Lookup;
import org.xbill.DNS.Message;
import org.xbill.DNS.Section;
import org.xbill.DNS.SimpleResolver;

/** Orders, uploads and backs up the ingress's certificates. Pebble accepts each challenge without a request. */
class JvmCertificatesTest extends OnThreeHosts {
    private static final String SHOP = "shop.test";
    private static final String PROBLEM_METRIC = "ingress_certificate_problem{deployment=\"shop\",name=\"shop.test\"}";

    @TempDir
    Path files;

    /** Gives each name an AAAA record, and keeps the nodes from asking a real name server. */
    @BeforeAll
    void replaceNameServer() throws Exception {
        InetAddress address = InetAddress.getByName("2001:db8::1");
        Lookup.setDefaultResolver(new SimpleResolver(InetAddress.getLoopbackAddress()) {
            @Override
            public Message send(Message query) {
                Message response = query.clone();
                response.getHeader().setFlag(Flags.QR);
                response.addRecord(
                        new AAAARecord(query.getQuestion().getName(), DClass.IN, 0, address), Section.ANSWER);
                return response;
            }
        });
        for (LocalCluster.Member host : cluster.members()) {
            S3Server.authorize(host.data());
        }
    }

    @AfterAll
    void restoreNameServer() {
        Lookup.refreshDefault();
    }

    @BeforeEach
    void requireRoot() {
        assumeTrue(ProcessUser.isRoot(), "not run here: cluster networks need root");
    }

    @AfterEach
    void disable() throws Exception {
        user.out("ingress disable");
    }

    private void deploy(String name, String fields) throws Exception {
        user.with(
                        "deploy",
                        "{name: %1$s, network: %1$s, vms: [{name: %1$s-web, image: app, memory: 128MiB, %2$s}]}"
                                .formatted(name, fields))
                .ok();
    }

    private void route(String name) throws Exception {
        deploy(name, "http: {hosts: [" + name + ".test], port: 8080}");
    }

    private static Map<String, CertificateEntry> certificates(JvmCluster of) {
        return ClusterState.of(of.kvStore("node-1").now()).all(Kind.CERTIFICATES);
    }

    private static void awaitSource(Operator at, String name, String source) {
        eventually(() -> assertTrue(
                at.out("ingress ls --format {{.name}}={{.certificate}}").contains(name + "=" + source)));
    }

    /** Writes NAME.crt and NAME.key, and returns both paths as arguments. */
    private String selfSigned(String name, String subjectAltName) {
        Path path = files.resolve(name);
        String command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN=test"
                + " -addext subjectAltName=%2$s -out %1$s.crt -keyout %1$s.key";
        External.run(60, List.of(command.formatted(path, subjectAltName).split(" ", -1)));
        return path + ".crt " + path + ".key";
    }

    private Process startPebble(int port) throws Exception {
        selfSigned("pebble", "IP:127.0.0.1");
        Files.writeString(
                files.resolve("pebble.json"),
                """
                {"pebble": {"listenAddress": "127.0.0.1:%d", "certificate": "pebble.crt", "privateKey": "pebble.key"}}"""
                        .formatted(port));
        ProcessBuilder pebble = new ProcessBuilder("pebble", "-config", "pebble.json")
                .directory(files.toFile())
                .redirectErrorStream(true)
                .redirectOutput(files.resolve("pebble.log").toFile());
        pebble.environment().putAll(Map.of("PEBBLE_VA_ALWAYS_VALID", "1", "PEBBLE_VA_NOSLEEP", "1"));
        return pebble.start();
    }

    private long loggedByPebble(String text) throws Exception {
        return Files.readAllLines(files.resolve("pebble.log")).stream()
                .filter(line -> line.contains(text))
                .count();
    }

    private static void signal(String name, Process process) {
        External.run(10, List.of("kill", "-" + name, Long.toString(process.pid())));
    }

    @Test
    void aNewLeaderCompletesTheOrderOfItsPredecessor() throws Exception {
        int port = LocalCluster.freePortBase(1);
        Process pebble = startPebble(port);
        try {
            eventually("Pebble listens", () -> loggedByPebble("ACME directory available") > 0);
            String enable =
                    "ingress enable --email ops@example.test --agree-terms --acme https://127.0.0.1:" + port + "/dir";
            cluster.electLeader("node-2");
            user.out(enable);
            route("shop");
            eventually(() -> assertTrue(user.out("ingress ls").matches("(?s).*shop-web:8080 +pending .*--acme-ca.*")));
            assertTrue(user.get("/problems").toString().contains("ingress certificate renew " + SHOP));
            assertEquals(1, user.metric(PROBLEM_METRIC));

            CompletableFuture<Void> frozen = new CompletableFuture<>();
            KvStore leader = cluster.kvStore("node-2");
            KvStore.Watch watch = leader.watch(Kind.RENEWALS.key(SHOP), event -> {
                if (!frozen.isDone()
                        && ClusterState.of(leader.now())
                                        .all(Kind.RENEWALS)
                                        .get(SHOP)
                                        .order()
                                != null) {
                    signal("STOP", pebble);
                    frozen.complete(null);
                }
            });
            try (watch) {
                user.out(enable + " --acme-ca " + files.resolve("pebble.crt"));
                frozen.get(Operator.LIMIT_MS, TimeUnit.MILLISECONDS);
            }
            user.await("/events", "", "the AAAA record 2001:db8:");
            cluster.loseHost("node-2");
            assertEquals(0, loggedByPebble("Issued certificate"));
            signal("CONT", pebble);

            awaitSource(user, SHOP, "acme");
            assertEquals(1, loggedByPebble("Added order"));
            assertEquals(1, loggedByPebble("Issued certificate"));
            assertEquals(0, user.metric(PROBLEM_METRIC));

            String first = certificates(cluster).get(SHOP).serial();
            user.type("ingress certificate rm " + SHOP).refused(4, "a route uses it");
            user.out("ingress certificate renew " + SHOP);
            eventually(
                    () -> assertNotEquals(first, certificates(cluster).get(SHOP).serial()));
            assertEquals(2, loggedByPebble("Issued certificate"));
        } finally {
            External.kill(pebble);
        }
    }

    @Test
    void enablingIsRefusedWithTheCause() throws Exception {
        user.type("ingress enable --email ops@example.test").refused(2, "--agree-terms");
        user.type("ingress enable --internal --acme https://127.0.0.1/dir").refused(2, "omit --acme");
        user.type("ingress enable --email ops --agree-terms --acme https://127.0.0.1/dir")
                .refused(2, "--email 'ops'");
        user.type("ingress enable --email a@b.test --agree-terms --acme http://127.0.0.1/dir")
                .refused(2, "HTTPS URL");
        user.type("ingress enable --internal --previews a/b.test").refused(2, "--previews");
        user.type("ingress enable --internal --trusted-proxy ::1").refused(2, "IPv4");
        // Not on the cluster network, where the three hosts of this JVM would compete for the port.
        user.with("deploy", "{name: old, vms: [{name: old, image: app, networks: [{ports: ['127.0.0.1:443:443']}]}]}")
                .ok();
        user.type("ingress enable --internal").refused(4, "of deployment old publishes port 443");
    }

    @Test
    void anUploadWinsUntilItExpiresOrIsRemovedAndOnlyAdministratorsChangeIt() throws Exception {
        StardustClient client = StardustClient.of(user.cli().environment().get("STARDUST_NODE"), cluster.tokenFile());
        client.enableIngress(IngressConfig.internal().previews("preview.test").trustedProxies("10.0.0.1"));
        assertEquals(client.ingressCa(), user.out("ingress ca"));
        route("ann");
        route("bob");
        awaitSource(user, "ann.test", "internal");
        Path ca = Files.writeString(files.resolve("ca.pem"), client.ingressCa());
        eventually(() -> assertTrue(certificates(cluster).containsKey("ann.test")));
        Path issued = Files.writeString(
                files.resolve("issued.pem"),
                certificates(cluster).get("ann.test").chain());
        String verify = "openssl verify -x509_strict -purpose sslserver -verify_hostname ann.test -CAfile ";
        External.run(60, List.of((verify + ca + " " + issued).split(" ", -1)));

        String own = selfSigned("own", "DNS:ann.test");
        String chain = Files.readString(files.resolve("own.crt"));
        String key = Files.readString(files.resolve("own.key"));
        user.type("ingress certificate add " + Files.createFile(files.resolve("empty")))
                .refused(2, "is empty");
        Path both = Files.writeString(
                files.resolve("both.pem"), "\uFEFF" + (key + chain).replace("\n", "\r\n"), StandardCharsets.UTF_16LE);
        assertTrue(user.out("ingress certificate add " + both).startsWith("own_ann.test: valid for ann.test until"));
        assertEquals("own_ann.test", client.addCertificate(chain, key));
        IngressRoute route = client.ingressRoutes().get(0);
        assertEquals("ann-web:8080 uploaded", route.service() + " " + route.certificate());
        String secret = key.lines().toList().get(2);
        for (String stored :
                List.of(cluster.kvStore("node-1").now().under("").toString(), user.out("audit"), user.out("events"))) {
            assertFalse(stored.replace("\\n", "").contains(secret) || stored.contains("PRIVATE KEY"));
        }

        Cli ann = tokenOf("ann");
        assertEquals("ann.test\n", ann.run("ingress", "ls", "-q").ok().out());
        eventually(() -> assertTrue(ann.run("events").ok().out().contains("ann.test: got a certificate")));
        assertEquals(client.ingressCa(), ann.run("ingress", "ca").ok().out());
        for (String change : List.of("enable --internal", "disable", "certificate add " + own, "certificate ls")) {
            ann.run(("ingress " + change).split(" ", -1)).refused(6);
        }

        client.removeCertificate("own_ann.test");
        awaitSource(user, "ann.test", "internal");

        client.addCertificate(chain, key);
        eventually(() -> assertFalse(certificates(cluster).containsKey("ann.test")));
        CertificateEntry valid = certificates(cluster).get("own_ann.test");
        CertificateEntry expired = new CertificateEntry(
                valid.source(), valid.names(), valid.chain(), valid.key(), valid.serial(), 0, 1, null);
        cluster.kvStore("node-1")
                .commit(new Txn("expiry", List.of(), List.of(Kind.CERTIFICATES.put("own_ann.test", expired))))
                .toCompletableFuture()
                .join();
        eventually(() -> assertTrue(user.out("ingress ls").contains("so the private CA has replaced it")));
        client.removeCertificate("own_ann.test");

        String before = client.ingressCa();
        client.disableIngress();
        user.out("ingress enable --internal");
        assertEquals(before, client.ingressCa());
    }

    @Test
    @Tag("soak")
    void aBackupRestoresTheSettingsTheCaAndTheCertificates() throws Exception {
        String url = backUp();
        Map<String, CertificateEntry> saved = certificates(cluster);
        try (JvmCluster fresh = newCluster()) {
            Operator there = fresh.operator();
            there.out("cluster import-key " + files.resolve("recovery.key"));
            there.out("cluster restore --yes --from " + url);
            assertEquals("preview.test", there.get("/ingress").path("previews").asText());
            assertEquals(user.out("ingress ca"), there.out("ingress ca"));
            assertEquals(saved.get("own_kept.test"), certificates(fresh).get("own_kept.test"));

            there.out("ingress certificate renew blog.test");
            eventually(() -> assertTrue(certificates(fresh).containsKey("blog.test")
                    && !certificates(fresh).get("blog.test").equals(saved.get("blog.test"))));
            assertEquals(
                    saved.get("blog.test").issuer(),
                    certificates(fresh).get("blog.test").issuer());
        }
    }

    @Test
    @Tag("soak")
    void aRestoreWithoutTheKeyWarnsAndGetsANewCa() throws Exception {
        String url = backUp();
        try (JvmCluster fresh = newCluster()) {
            Operator there = fresh.operator();
            String warnings =
                    there.type("cluster restore --yes --from " + url).ok().err();
            assertTrue(warnings.contains("certificates and private CA are not restored"), warnings);
            awaitSource(there, "blog.test", "internal");
            assertNotEquals(user.out("ingress ca"), there.out("ingress ca"));
            assertEquals("blog.test\n", there.out("ingress certificate ls -q"));
        }
    }

    @Test
    @Tag("soak")
    void aResetOfTheClusterKeyReplacesTheCaAndDropsUploads() throws Exception {
        try (JvmCluster fresh = newCluster()) {
            Operator there = fresh.operator();
            there.out("ingress enable --internal");
            there.out("ingress certificate add " + selfSigned("lost", "DNS:lost.test"));
            String before = there.out("ingress ca");
            LocalCluster.deleteTree(there.at().data().resolve("keys"));
            eventually(() -> there.out("cluster reset-key --yes"));
            eventually(() -> assertNotEquals(before, there.out("ingress ca")));
            eventually(() -> assertEquals("", there.out("ingress certificate ls -q")));
        }
    }

    /** Returns the backup's URL. The ingress is then disabled, which frees its ports for another cluster. */
    private String backUp() throws Exception {
        user.out("ingress enable --internal --previews preview.test");
        user.out("ingress certificate add " + selfSigned("kept", "DNS:kept.test"));
        route("blog");
        awaitSource(user, "blog.test", "internal");
        user.out("cluster export-key " + files.resolve("recovery.key"));
        String url = S3Server.shared().url(UUID.randomUUID().toString());
        user.out("cluster backup --to " + url);
        user.out("ingress disable");
        return url;
    }

    private JvmCluster newCluster() throws Exception {
        JvmCluster fresh = new JvmCluster(Files.createDirectory(files.resolve("fresh")));
        S3Server.authorize(fresh.add(1, LocalCluster.freePortBase(1)).data());
        fresh.form(Operator.LIMIT_MS);
        fresh.operator().out("cluster set network-subnet 10.219.0.0/16"); // Both clusters share this machine.
        return fresh;
    }
}
