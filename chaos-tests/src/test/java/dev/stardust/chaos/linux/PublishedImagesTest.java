package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.s3.FaultProxy;
import dev.stardust.chaos.s3.FaultProxy.Fault;
import dev.stardust.chaos.s3.S3Server;
import dev.stardust.chaos.web.Nginx;
import dev.stardust.chunk.registry.published.DistributionException;
import dev.stardust.chunk.registry.published.Site;
import dev.stardust.chunk.store.file.Tool;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.stream.Stream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Publishes an image from one cluster, and uses it in a new cluster that has neither images nor kernels. */
@Tag("linux-portable")
@Timeout(400)
@ExtendWith(PortableNodes.Pair.class)
class PublishedImagesTest {
    private static final int LIMIT_MS = PortableNodes.LIMIT_MS;
    private static final String[] READ_DATA = {"exec", "lazy", "busybox", "md5sum", "/srv/data"};

    private final Teardown teardown = new Teardown();
    private final byte[] data = new byte[12 << 20];
    private PortableNodes pair;
    private Path directory;
    private Nginx nginx;
    private FaultProxy proxy;
    private LocalCluster nodes;
    private Cli there;
    private String url;

    @BeforeEach
    void publish(PortableNodes given) throws Exception {
        pair = given;
        directory = Files.createTempDirectory("stardust-published-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        nginx = teardown.add(new Nginx(directory.resolve("nginx"), ""));
        proxy = teardown.add(new FaultProxy(nginx.port()));
        url = proxy.endpoint() + "/app";
        new Random(37).nextBytes(data);
        Path archive = ContainerArchive.write(
                directory.resolve("app.tar"),
                "{\"Cmd\":[\"sleep\",\"1000\"],\"Env\":[\"COLOR=blue\"],\"WorkingDir\":\"/srv\"}",
                layer -> {
                    TarArchiveEntry entry = new TarArchiveEntry("srv/data");
                    entry.setSize(data.length);
                    layer.putArchiveEntry(entry);
                    layer.write(data);
                    layer.closeArchiveEntry();
                });
        pair.cli()
                .run("image", "import", "--name", "published", archive.toString())
                .ok();
        teardown.add(() -> pair.cli().run("image", "rm", "published"));
        pair.cli().run("bundle", "keygen", directory + "/alice").ok();
        pair.cli()
                .run(
                        "image",
                        "push",
                        "--sign",
                        directory + "/alice",
                        "--name",
                        "app",
                        "published",
                        nginx.root().toString())
                .ok();
    }

    @AfterEach
    void stop() {
        teardown.close();
    }

    private void form(int hosts, String... options) throws IOException {
        nodes = teardown.add(new LocalCluster(
                directory,
                Stream.concat(Stream.of("--lazy-from-mib", "8"), Stream.of(options))
                        .toList()));
        int ports = LocalCluster.freePortBase(hosts);
        for (int i = 0; i < hosts; i++) {
            nodes.add("else-" + i, "127.0.0.1", ports + 10 * i, PortableNodes::emulating);
        }
        nodes.form(LIMIT_MS);
        there = Cli.of(nodes, nodes.member("else-0"));
        // Only the image of a trusted signer loads lazily.
        Files.copy(directory.resolve("alice.pub"), trustedSigners());
    }

    private Path trustedSigners() {
        return nodes.member("else-0").data().resolve("trusted-signers");
    }

    /** Makes a blob from the middle of the data file unavailable, and returns its path. */
    private String withholdBlob() throws IOException {
        String marker = new String(data, 8 << 20, 16, StandardCharsets.ISO_8859_1);
        for (File blob : nginx.root().resolve("blobs").toFile().listFiles()) {
            if (Files.readString(blob.toPath(), StandardCharsets.ISO_8859_1).contains(marker)) {
                proxy.inject(request -> request.contains(blob.getName()) ? Fault.THROTTLE : Fault.NONE);
                return "blobs/" + blob.getName();
            }
        }
        throw new AssertionError("no blob has the marker");
    }

    private void awaitEvent(String host, String text) {
        eventually(
                "the download " + text,
                () -> nodes.client(nodes.member(host)).get("/events").toString().contains(url + " " + text));
    }

    private void assertData(Cli.Answer read) throws Exception {
        assertEquals(
                HexFormat.of().formatHex(MessageDigest.getInstance("MD5").digest(data)) + "  /srv/data\n",
                read.ok().out());
    }

    @Test
    void signedImageRunsBeforeItHasLoaded() throws Exception {
        String served = "127.0.0.1:" + LocalCluster.freePortBase(1);
        form(1, "--serve-images", nginx.root().toString(), "--serve-images-address", served, "--fast-boot", "off");
        Files.delete(trustedSigners());
        there.run("image", "pull", "--trusted-only", url).refused(6, "does not trust", "trusted-signers");
        there.run("run", "--trusted-only", url).refused(125, "does not trust");
        there.run("image", "pull", url + "x").refused(3, "no published image appx");
        there.run("image", "pull", "--no-boot", url).refused(2, "only to registries");
        Files.copy(directory.resolve("alice.pub"), trustedSigners());

        String withheld = withholdBlob();
        String notes = there.run("run", "-d", "--name", "lazy", "--trusted-only", url)
                .ok()
                .err();
        assertTrue(notes.contains("signed by") && notes.contains("loading in the background"), notes);
        assertEquals(
                "blue\n",
                there.run("exec", "lazy", "sh", "-c", "echo $COLOR").ok().out());
        awaitEvent("else-0", "is stalled");
        assertTrue(there.run("image", "ls").ok().err().contains("is still loading"));
        there.run("prune").ok();
        proxy.inject(Fault.NONE);
        assertData(there.run(READ_DATA));
        awaitEvent("else-0", "is complete");
        assertEquals("", there.run("image", "ls").ok().err());
        assertTrue(there.run("image", "push", "absent", "src/..").err().contains("write ./src/.."));

        assertEquals(
                pair.nodes().client(pair.first()).get("/images/published").requiredAt("/boot/workload"),
                nodes.client(nodes.member("else-0")).get("/images/app").at("/boot/workload"));
        there.run("image", "warm", "http://" + served + "/app").ok();
        there.run("image", "pull", "http://" + served + "/app").refused(4, "already exists", "--name");
        JsonNode again = there.run("image", "pull", "-o", "json", "--name", "copy", nginx.root() + "/app")
                .json();
        assertEquals(0, again.get("newChunks").asInt());
        assertServesOnlyImageFiles("http://" + served + "/", withheld);
        assertOlderVersionStaysTrusted();
    }

    private void assertOlderVersionStaysTrusted() throws Exception {
        String hash = there.run("image", "warm", "--boot-only", "-o", "json", url)
                .json()
                .path("digest")
                .asText();
        there.run("image", "push", "newer", nginx.root().toString()).refused(3, "newer");
        there.run(
                        "image",
                        "import",
                        "--name",
                        "newer",
                        Files.write(directory.resolve("newer"), Arrays.copyOf(data, 1 << 16))
                                .toString())
                .ok();
        there.run("image", "push", "--name", "app", "newer", nginx.root().toString())
                .ok();
        there.run("image", "pull", "--trusted-only", url).refused(6, "not signed");
        JsonNode pinned = there.run("image", "pull", "-o", "json", "--trusted-only", url + "@" + hash)
                .json();
        assertEquals("app-" + hash.substring(0, 8), pinned.path("name").asText());
        there.run("image", "pull", "--name", "app", url + "@" + hash).ok();
        there.run("image", "pull", url).ok();
        // This address is valid only without the hash that the loader needs.
        there.run("image", "pull", "--name", "long", proxy.endpoint() + "/.".repeat(980) + "/app")
                .refused(2, "invalid address");
    }

    private void assertServesOnlyImageFiles(String server, String blob) throws IOException {
        Site site = Site.open(server, Map.of(), null);
        byte[] content = Files.readAllBytes(nginx.root().resolve(blob));
        assertEquals(Optional.of(new Site.Part(5, ByteBuffer.wrap(content, 5, 1000))), site.read(blob, 5, 1000));
        assertTrue(site.has(blob, content.length));
        Files.createSymbolicLink(nginx.root().resolve("names/link.json"), directory.resolve("alice.pub"));
        for (String path : List.of("recent.json", "names/link.json", "blobs/", "blobs/../recent.json")) {
            assertEquals(Optional.empty(), site.read(path, 10), path);
        }
        assertThrows(DistributionException.class, () -> site.write("names/new.json", new byte[1]));
    }

    @Test
    @Tag("soak")
    void loadSurvivesSnapshotMigrationCollectionRestartAndTheLossOfItsHost() throws Exception {
        form(3);
        String withheld = withholdBlob();
        there.run("run", "-d", "--name", "lazy", "--host", "else-1", url).ok();
        there.run("exec", "lazy", "sh", "-c", "echo kept >/srv/note").ok();
        there.run("snapshot", "create", "lazy", "--name", "early").ok();
        there.run("migrate", "lazy", "--to", "else-2").ok();
        there.run("image", "rm", "app").ok();
        there.run("prune").ok();

        LocalCluster.killNode(nodes.member("else-0"));
        int before = proxy.requests().size();
        nodes.start(nodes.member("else-0"));
        eventually(
                "the download resumes",
                () -> proxy.requests().stream().skip(before).anyMatch(request -> request.contains(withheld)));

        LocalCluster.killHost(nodes.member("else-0"));
        there = Cli.of(nodes, nodes.member("else-2"));
        proxy.inject(Fault.NONE);
        awaitEvent("else-2", "is complete");
        proxy.inject(Fault.DOWN);
        assertData(there.run(READ_DATA));
        there.run("rm", "--force", "lazy").ok();
        there.run("run", "--name", "lazy", "--from", "early", "--host", "else-1")
                .ok();
        assertData(there.run(READ_DATA));
        assertEquals(
                "kept\n", there.run("exec", "lazy", "cat", "/srv/note").ok().out());
    }

    @Test
    @Tag("soak")
    void waitingGuestResumesAfterARestartAndItsBootSetIsPublished() throws Exception {
        form(1);
        LocalCluster.Member node = nodes.member("else-0");
        withholdBlob();
        there.run("run", "-d", "--name", "lazy", url, "sh", "-c", "busybox md5sum /srv/data >/tmp/sum; sleep 1000")
                .ok();
        awaitEvent("else-0", "is stalled");
        // On a busy host, the recording of the first boot ends before the guest has read its disk.
        there.run("run", "--rm", url, "true").ok();
        eventually("the boot set is recorded", () -> nodes.client(node)
                .post("/images/app/publication", Map.of())
                .path("config")
                .has("bootSet"));
        eventually("the guest waits", () -> nodes.client(node)
                .get("/vms/lazy")
                .path("reason")
                .asText()
                .startsWith("waiting for"));
        LocalCluster.killNode(node);
        proxy.inject(Fault.NONE);
        nodes.start(node);
        nodes.awaitState(node, "member", LIMIT_MS);
        assertData(there.run("exec", "lazy", "sh", "-c", "until test -s /tmp/sum; do sleep 1; done; cat /tmp/sum"));

        S3Server.authorize(pair.first().data());
        String address = there.withVariables(S3Server.CREDENTIALS)
                .run("image", "push", "-o", "json", "app", S3Server.shared().url("published"))
                .json()
                .path("reference")
                .asText();
        pair.cli().run("image", "rm", "published").ok();
        pair.cli().run("image", "pull", "--name", "published", address).ok();
        assertEquals(
                nodes.client(node).post("/images/app/publication", Map.of()).at("/config/bootSet"),
                pair.nodes()
                        .client(pair.first())
                        .post("/images/published/publication", Map.of())
                        .at("/config/bootSet"));

        pair.cli().run("prune").ok();
        assertTrue(publisherHasBootSet());
        pair.cli().run("image", "rm", "published").ok();
        pair.cli().run("prune").ok();
        pair.cli().run("image", "pull", "--name", "published", url).ok();
        assertFalse(publisherHasBootSet());
    }

    private boolean publisherHasBootSet() {
        return pair.nodes()
                .client(pair.first())
                .post("/images/published/publication", Map.of())
                .path("config")
                .has("bootSet");
    }

    @Test
    @Tag("soak")
    void stalledLoadIsCancelledWhenUnusedOrCompletedFromAnotherRepository() throws Exception {
        form(1, "--fast-boot", "off");
        withholdBlob();
        assertEquals(
                "early\n", there.run("run", "--rm", url, "echo", "early").ok().out());
        there.run("image", "rm", "app").ok();
        awaitEvent("else-0", "was cancelled");
        there.run("prune").ok();

        // Without a name file, the command cannot tell that the node sees the directory, and sends a zip file.
        String hash = there.run("image", "warm", "--boot-only", "-o", "json", url)
                .json()
                .path("digest")
                .asText();
        Files.delete(nginx.root().resolve("names/app.json"));
        there.run("run", "-d", "--name", "lazy", url + "@" + hash).ok();
        there.run("image", "pull", "--name", "mirror", nginx.root() + "/app@" + hash)
                .ok();
        assertData(there.run(READ_DATA));
    }

    @Test
    @Tag("soak")
    void loadOverHttpsNeedsThePrivateCaAndSurvivesABadMirror() throws Exception {
        form(1, "--fast-boot", "off");
        Path home = nodes.member("else-0").data();
        there = there.withVariables(Map.of("STARDUST_DATA", home.toString()));
        String server = startTlsServer();
        url = "https://" + server + "/app";
        there.run("image", "pull", url).refused(6, "certs.d");
        there.run("image", "warm", url).refused(6, "certs.d");
        Files.copy(
                directory.resolve("ca.crt"),
                Files.createDirectories(home.resolve("certs.d/" + server)).resolve("ca.crt"));
        there.run("image", "warm", url).ok();

        String withheld = withholdBlob();
        there.run("run", "-d", "--name", "lazy", url).ok();
        FaultProxy mirror = teardown.add(new FaultProxy(nginx.port()));
        mirror.inject(request -> request.contains(withheld) ? Fault.THROTTLE : Fault.NONE);
        there.run("run", "-d", mirror.endpoint() + "/app").refused(125, withheld);
        proxy.inject(Fault.NONE);
        awaitEvent("else-0", "is complete");
        assertData(there.run(READ_DATA));

        there.run("rm", "--force", "lazy").ok();
        there.run("image", "rm", "app").ok();
        there.run("prune").ok();
        assertTrue(there.run("image", "pull", "-o", "json", url)
                        .json()
                        .path("newChunks")
                        .asInt()
                > 0);
    }

    /** Serves the repository with a certificate from {@code ca.crt}, and returns the server's host and port. */
    private String startTlsServer() throws IOException {
        createCertificate("ca");
        createCertificate(
                "server",
                "-CA",
                directory + "/ca.crt",
                "-CAkey",
                directory + "/ca.key",
                "-addext",
                "subjectAltName=IP:127.0.0.1",
                "-addext",
                "basicConstraints=CA:FALSE");
        String server = "127.0.0.1:" + LocalCluster.freePortBase(1);
        teardown.add(new Nginx(
                directory.resolve("tls"),
                "listen " + server + " ssl; ssl_certificate ../server.crt; ssl_certificate_key ../server.key;"
                        + " location / { proxy_pass " + proxy.endpoint() + "; }"));
        return server;
    }

    private void createCertificate(String name, String... options) throws IOException {
        List<String> command = new ArrayList<>(List.of("openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048"));
        Path file = directory.resolve(name);
        command.addAll(List.of("-subj", "/CN=" + name, "-keyout", file + ".key", "-out", file + ".crt"));
        command.addAll(List.of(options));
        Tool.run("openssl", "creating a certificate", command);
    }
}
