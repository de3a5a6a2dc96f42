package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.snapshot.bundle.BundleFile;
import dev.stardust.vm.snapshot.bundle.BundleKey;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests the keys of persistent memory with a real guest: in bundles, and when the cluster key is lost. */
@Tag("linux-portable")
@Tag("soak")
@Timeout(600)
class PortablePersistentBundleTest {
    private static final int CONFLICT = 4;
    private static final int REFUSED = 6;
    private static final String PASSWORD = "open sesame";

    private Path directory;
    private String password;
    private LocalCluster cluster;
    private LocalCluster.Member node;

    @BeforeEach
    void startAGuestWithRegions() throws Exception {
        directory = Files.createTempDirectory("stardust-keys-");
        password = "--password-file=" + Files.writeString(directory.resolve("password"), PASSWORD + "\n");
        replaceCluster("a");
        Cli.of(cluster, node).runLong("image", "build", "busybox").ok();
        assertTrue(Files.notExists(keyFile()), "the key is created on first use");
        startGuest();
    }

    @AfterEach
    void stop() {
        cluster.close();
        LocalCluster.deleteTree(directory);
    }

    private void replaceCluster(String name) throws IOException {
        if (cluster != null) {
            cluster.close();
        }
        cluster = new LocalCluster(
                Files.createDirectory(directory.resolve(name)),
                List.of("--memory-mib", "4096", "--lazy-from-mib", "1"));
        node = cluster.add(name, "127.0.0.1", LocalCluster.freePortBase(1), PortableNodes::emulating);
        cluster.form(PortableNodes.LIMIT_MS);
    }

    private void startGuest() throws Exception {
        run(PortableNodes.runArguments(
                        "-d",
                        "--name=db",
                        "--net=none",
                        "--memory=128MiB",
                        "--persistent-memory=16MiB",
                        "busybox",
                        "sleep",
                        "1000"))
                .ok();
        shell("echo warm >/run/persistent/state; echo volatile >/run/other; sync");
    }

    private Cli.Answer run(String... arguments) throws Exception {
        return Cli.of(cluster, node).run(arguments);
    }

    private String shell(String script) throws Exception {
        eventually(
                "db is ready",
                () -> cluster.client(node).get("/vms/db").path("ready").asBoolean());
        return run("exec", "db", "sh", "-c", script).ok().out();
    }

    private void assertGuestHas(String expected) throws Exception {
        assertEquals(expected, shell("cat /run/persistent/state /run/other; grep -q /run/persistent /proc/mounts"));
    }

    private void removeGuest() throws Exception {
        run("rm", "--force", "db").ok();
    }

    private Path keyFile() {
        return DataLayout.clusterKey(
                node.data(), cluster.client(node).get("/cluster").path("uuid").asText());
    }

    private String bundle(String name) {
        return directory.resolve(name + ".smolmachine").toString();
    }

    /** Returns the key of a bundle's regions and the key of the bundle, in hex. */
    private static List<String> keysOf(String bundle) throws IOException {
        try (BundleFile file = BundleFile.open(Path.of(bundle))) {
            BundleKey key = file.key(PASSWORD.toCharArray());
            return List.of(file.contents(key).vm().regionsKey(), key.hex());
        }
    }

    /** Searches the API traffic and the node's files. Stops the cluster, so that the files do not change. */
    private void assertNoKeyLeaked(String bundle, RecordingRelay relay) throws IOException {
        Path keyFile = keyFile();
        List<String> secrets = Stream.concat(
                        keysOf(bundle).stream(),
                        Stream.of(Files.readString(keyFile).strip().replaceFirst(".* ", "")))
                .map(HexFormat.of()::parseHex)
                .flatMap(key -> Stream.of(
                        HexFormat.of().formatHex(key),
                        Base64.getEncoder().encodeToString(key),
                        new String(key, StandardCharsets.ISO_8859_1)))
                .toList();
        cluster.close();
        assertTrue(relay.saw("POST /v1/bundles"));
        assertFalse(secrets.stream().anyMatch(relay::saw), "a key crossed the network in plain text");
        try (Stream<Path> files =
                Files.find(node.data(), Integer.MAX_VALUE, (path, is) -> is.isRegularFile() && is.size() <= 64 << 20)) {
            for (Path file : files.toList()) {
                String content = Files.readString(file, StandardCharsets.ISO_8859_1);
                assertEquals(file.equals(keyFile), secrets.stream().anyMatch(content::contains), file::toString);
            }
        }
    }

    @Test
    void regionsReachAnotherClusterOnlyInEncryptedBundles() throws Exception {
        String full = bundle("full");
        String signer = directory.resolve("alice").toString();
        run("bundle", "keygen", signer).ok();
        run("snapshot", "create", "db").ok();
        run("pack", "db", "-o", full).refused(REFUSED, "--encrypt", "--disk-only");
        run("snapshot", "export", "db-1", full).refused(REFUSED, "--encrypt", "--disk-only");
        assertTrue(run("pack", "db", "-o", bundle("plain"), "--disk-only")
                .ok()
                .err()
                .contains("omits the content"));
        run("snapshot", "export", "db-1", bundle("disks"), "--disk-only", "--encrypt", password)
                .ok();
        try (RecordingRelay relay = new RecordingRelay(node.portBase())) {
            run("pack", "db", "-o", full, "--encrypt", password, "--sign", signer, "--node", relay.address())
                    .ok();
            assertNoKeyLeaked(full, relay);
        }
        String key = keysOf(full).get(0);
        assertNotEquals(keysOf(bundle("disks")).get(0), key);
        assertTrue(run("bundle", "inspect", full, password).ok().out().contains("with persistent memory"));
        assertFalse(
                run("bundle", "inspect", "--json", full, password).ok().out().contains(key));

        replaceCluster("b");
        // Only a bundle from a trusted signer is loaded lazily.
        Files.copy(Path.of(signer + ".pub"), node.data().resolve("trusted-signers"));
        String address = "127.0.0.1:" + PortableNodes.freePort();
        Process web = new ProcessBuilder("busybox", "httpd", "-f", "-p", address, "-h", directory.toString()).start();
        try (RecordingRelay relay = new RecordingRelay(node.portBase())) {
            run("snapshot", "import", bundle("disks"), password, "--name", "imported")
                    .ok();
            run("run", "http://" + address + "/full.smolmachine", password, "--node", relay.address())
                    .ok();
            assertGuestHas("warm\nvolatile\n");
            shell("echo warmer >/run/persistent/state");
            run("restart", "db").ok();
            assertGuestHas("warmer\n");
            removeGuest();

            run("run", "--name", "db", "--from", "imported").ok();
            assertGuestHas("warm\n");
            removeGuest();

            run("run", bundle("plain")).ok();
            assertGuestHas("");
            assertNoKeyLeaked(full, relay);
        } finally {
            web.destroy();
        }
    }

    @Test
    void aStartWaitsForTheClusterKeyAndOnlyAResetReplacesIt() throws Exception {
        String backup = directory.resolve("backup").toString();
        run("cluster", "backup", backup).ok();
        run("stop", "db").ok();
        run("cluster", "restore", "--yes", backup).ok();
        run("cluster", "reset-key", "--yes").refused(CONFLICT, "still exists on a");

        Path copy = Files.move(keyFile(), directory.resolve("copy"));
        FutureTask<Cli.Answer> start = new FutureTask<>(() -> run("start", "db"));
        new Thread(start, "start").start();
        eventually(
                "the VM reports the missing key",
                () -> cluster.client(node).get("/vms/db").toString().contains(keyFile() + " is missing"));
        Files.copy(copy, keyFile());
        start.get().ok();
        assertGuestHas("warm\n");

        removeGuest();
        Files.delete(keyFile());
        // The node notices the loss at its next periodic check.
        eventually(() -> assertTrue(run("cluster", "reset-key", "--yes").code() != CONFLICT));
        startGuest();
        assertNotEquals(Files.readString(copy), Files.readString(keyFile()));
    }
}
