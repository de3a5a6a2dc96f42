package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.security.Authority;
import dev.stardust.cluster.security.HostKey;
import dev.stardust.cluster.security.JoinToken;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.cluster.security.Trust;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.launch.TokenFile;
import dev.stardust.vm.state.CredentialsEntry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** OpenSSL's strict verification, which is the default of Python 3.13, accepts the nodes of new and of upgraded clusters. */
class StrictCertificatesTest {
    private final Routes routes = new Routes()
            .on(Clusters.ENROL, call -> CompletableFuture.completedStage(new Clusters.Keys("", "answered")));

    @TempDir
    Path dir;

    private Settings settings(String name) throws IOException {
        String data = Files.createDirectories(dir.resolve(name)).toString();
        return Settings.parse(new String[] {"--data", data, "--name", name}, Map.of());
    }

    private static String openssl(String... arguments) throws IOException {
        return Tool.run(
                "openssl",
                "for a test",
                Stream.concat(Stream.of("openssl"), Stream.of(arguments)).toList());
    }

    private static void connectStrictly(int port, Path authority) throws IOException {
        String output = openssl(
                "s_client",
                "-connect",
                "127.0.0.1:" + port,
                "-x509_strict",
                "-verify_return_error",
                "-verify_hostname",
                "localhost",
                "-verify_ip",
                "127.0.0.1",
                "-CAfile",
                authority.toString());
        assertTrue(output.contains("Verification: OK"), output);
    }

    private static void assertAnswers(int port, SSLContext trust) {
        ApiClient client = new ApiClient("127.0.0.1:" + port, "token", trust);
        assertEquals(
                "answered",
                client.ask(Clusters.ENROL, new Clusters.Token("any")).token());
    }

    @Test
    void aNewClusterPassesStrictVerification() throws IOException {
        Settings settings = settings("new");
        NodeKeys keys = new NodeKeys(settings, "token");
        keys.adopt(Authority.make("cluster", Instant.now()));
        int port = LocalCluster.freePortBase(1);
        try (ApiServer api = new ApiServer(routes, NodeKeysTest.authOf(settings, keys))) {
            api.start("127.0.0.1", port);
            connectStrictly(port, settings.data().resolve(TokenFile.AUTHORITY));
        }
    }

    @Test
    void aClientThatAsksForItsNameGetsTheOperatorsCertificate() throws Exception {
        Settings settings = settings("own");
        NodeKeys keys = new NodeKeys(settings, "token");
        keys.adopt(Authority.make("cluster", Instant.now()));
        Path certificate = settings.data().resolve("api-certificate.pem");
        Path key = settings.data().resolve("api-key.pem");
        int port = LocalCluster.freePortBase(1);
        try (ApiServer api = new ApiServer(routes, NodeKeysTest.authOf(settings, keys))) {
            api.start("127.0.0.1", port);
            for (String type : List.of("rsa:2048", "ec -pkeyopt ec_paramgen_curve:P-256")) {
                Tool.run(
                        "openssl",
                        "for a test",
                        List.of(
                                ("openssl req -x509 -nodes -subj /CN=own -addext subjectAltName=DNS:*.example.test -newkey "
                                                + type + " -keyout " + key + " -out " + certificate)
                                        .split(" ")));

                Tool.run(
                        "openssl",
                        "for a test",
                        List.of(
                                ("openssl s_client -verify_return_error -servername api.example.test -connect 127.0.0.1:"
                                                + port + " -CAfile " + certificate)
                                        .split(" ")));
                connectStrictly(port, settings.data().resolve(TokenFile.AUTHORITY));
            }
        }
        Files.writeString(key, HostKey.create().secretText());
        assertTrue(assertThrows(ClusterException.class, () -> NodeKeysTest.authOf(settings, keys))
                .getMessage()
                .contains("does not belong"));
    }

    @Test
    void afterARotationClientsOfBothAuthoritiesConnect() throws IOException {
        Settings settings = settings("rotated");
        NodeKeys keys = new NodeKeys(settings, "old");
        Authority first = Authority.make("first", Instant.now());
        Authority second = Authority.make("second", Instant.now());
        keys.adopt(first);
        keys.rotate(new CredentialsEntry(
                2, "token", second.secretText(), first.crossSign(second, Instant.now(), Duration.ofDays(1))));
        keys.rotate(new CredentialsEntry(1, "earlier", null, null));

        NodeKeys restarted = new NodeKeys(settings, TokenFile.loadOrCreate(settings.tokenFile()));
        int port = LocalCluster.freePortBase(1);
        try (ApiServer api = new ApiServer(routes, NodeKeysTest.authOf(settings, restarted))) {
            api.start("127.0.0.1", port);
            connectStrictly(port, settings.data().resolve(TokenFile.AUTHORITY));
            assertAnswers(port, Trust.of(Files.writeString(dir.resolve("first.pem"), first.publicText())));
        }
        assertEquals(second.fingerprint(), restarted.authority().fingerprint());
    }

    @Test
    void aNodeThatSwitchedToTlsWhileRunningServesEachNewAuthority() throws IOException {
        Settings settings = settings("switched");
        NodeKeys keys = new NodeKeys(settings, "token");
        Path file = settings.data().resolve(TokenFile.AUTHORITY);
        Authority first = Authority.make("first", Instant.now());
        int port = LocalCluster.freePortBase(1);
        try (ApiServer api = new ApiServer(routes, NodeKeysTest.authOf(settings, keys))) {
            api.start("127.0.0.1", port);
            keys.adopt(first, TlsStage.ACCEPTS);
            assertAnswers(port, Trust.of(file));
            keys.adopt(first);
            Path original = Files.copy(file, dir.resolve("original.pem"));

            for (int serial = 1; serial <= 2; serial++) {
                Path previous = Files.copy(file, dir.resolve("before-" + serial + ".pem"));
                Authority next = Authority.make("rotation " + serial, Instant.now());
                keys.rotate(new CredentialsEntry(
                        serial,
                        "token",
                        next.secretText(),
                        keys.authority().crossSign(next, Instant.now(), Duration.ofDays(1))));
                connectStrictly(port, file);
                assertAnswers(port, Trust.of(previous));
            }

            String message = assertThrows(CliException.class, () -> assertAnswers(port, Trust.of(original)))
                    .getMessage();
            assertTrue(message.contains("rotated twice") && !message.contains("PKIX"), message);
        }
    }

    /** Returns an authority as older versions created it: without key identifiers. */
    private Authority olderAuthority(Path certificate) throws IOException {
        Path key = dir.resolve("older.key");
        Path config = Files.writeString(
                dir.resolve("older.cnf"),
                """
                [req]
                distinguished_name = name
                x509_extensions = extensions
                [name]
                [extensions]
                basicConstraints = critical, CA:true, pathlen:0
                keyUsage = critical, keyCertSign
                subjectKeyIdentifier = none
                authorityKeyIdentifier = none
                """);
        openssl(
                "req",
                "-x509",
                "-nodes",
                "-newkey",
                "ec",
                "-pkeyopt",
                "ec_paramgen_curve:P-256",
                "-subj",
                "/CN=Stardust older",
                "-config",
                config.toString(),
                "-keyout",
                key.toString(),
                "-out",
                certificate.toString());
        return Authority.parse(Files.readString(certificate) + Files.readString(key));
    }

    private Path installOlder(Settings settings, Authority authority, Path certificate) throws IOException {
        TokenFile.replace(settings.data().resolve("authority.key"), authority.secretText());
        return Files.copy(certificate, settings.data().resolve(TokenFile.AUTHORITY));
    }

    @Test
    void anUpgradedNodePassesItTooAndOldCopiesAndTokensStayValid() throws IOException {
        Path oldCopy = dir.resolve("older.pem");
        Authority older = olderAuthority(oldCopy);
        JoinToken oldToken = JoinToken.of(older, Instant.now().plusSeconds(600));
        Settings settings = settings("first");
        Path published = installOlder(settings, older, oldCopy);
        Files.setPosixFilePermissions(published, PosixFilePermissions.fromString("rw-r-----"));

        NodeKeys keys = new NodeKeys(settings, "token");

        assertNotEquals(Files.readString(oldCopy), Files.readString(published));
        assertEquals("rw-r-----", PosixFilePermissions.toString(Files.getPosixFilePermissions(published)));
        int port = LocalCluster.freePortBase(1);
        try (ApiServer api = new ApiServer(routes, NodeKeysTest.authOf(settings, keys))) {
            api.start("127.0.0.1", port);
            connectStrictly(port, published);
            assertThrows(IOException.class, () -> connectStrictly(port, oldCopy));
            assertAnswers(port, Trust.of(published));
            assertAnswers(port, Trust.of(oldCopy));
            assertAnswers(port, oldToken.trust());
        }
        oldToken.require(keys.authority(), Instant.now());
        assertEquals(older.secretText(), keys.authority().secretText(), "older nodes get the authority they know");

        Settings second = settings("second");
        Path secondPublished = installOlder(second, older, oldCopy);
        assertEquals(
                older.certificate(), new NodeKeys(second, "token").authority().certificate());
        assertEquals(Files.readString(published), Files.readString(secondPublished));
    }
}
