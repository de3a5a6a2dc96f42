package dev.stardust.ops.cli.docker.image;

import static dev.stardust.ops.resource.Images.TAG;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.DockerServer;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.state.Events;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.cli.image.ImageImport;
import dev.stardust.ops.node.EmbeddedApi;
import dev.stardust.ops.node.EmbeddedNode;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.vm.state.Kind;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** Uses a real node, with the token of an operator that has a prefix. */
@Timeout(120)
class ImageCatalogTest {
    @TempDir
    static Path directory;

    private static EmbeddedNode node;
    private static ApiServer server;
    private static ApiClient client;

    private final Set<String> used = new HashSet<>();

    @BeforeAll
    static void start() throws Exception {
        int port = LocalCluster.freePortBase(1);
        node = EmbeddedNode.start(
                "--data", directory.resolve("node").toString(), "--port-base", Integer.toString(port));
        node.ask(Nodes.INIT, null, "secure", "true").toCompletableFuture().join();
        String token = node.ask(Tokens.CREATE, new Tokens.Create("ci", "operator", null, "ci", null))
                .toCompletableFuture()
                .join()
                .token();
        server = EmbeddedApi.serve(node, port);
        client = new ApiClient("127.0.0.1:" + port, token);
    }

    @AfterAll
    static void stop() throws IOException {
        server.close();
        node.close();
    }

    private static byte[] tar(Map<String, byte[]> files) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (TarArchiveOutputStream tar = new TarArchiveOutputStream(bytes)) {
            for (Map.Entry<String, byte[]> file : new TreeMap<>(files).entrySet()) {
                TarArchiveEntry entry = new TarArchiveEntry(file.getKey());
                entry.setSize(file.getValue().length);
                tar.putArchiveEntry(entry);
                tar.write(file.getValue());
                tar.closeArchiveEntry();
            }
        }
        return bytes.toByteArray();
    }

    /** Writes the archive of an image whose command is {@code word}. */
    private static Path archive(String word, Map<String, String> labels) throws IOException {
        byte[] layer = tar(Map.of(word, new byte[1]));
        Object config = Map.of(
                "config",
                Map.of("Cmd", List.of(word), "Labels", labels),
                "rootfs",
                Map.of("diff_ids", List.of("sha256:" + Sha256.of(layer))));
        Object manifest = List.of(Map.of("Config", "config.json", "Layers", List.of("layer.tar")));
        return Files.write(
                Files.createTempFile(directory, word, ".tar"),
                tar(Map.of(
                        "manifest.json",
                        Api.JSON.writeValueAsBytes(manifest),
                        "config.json",
                        Api.JSON.writeValueAsBytes(config),
                        "layer.tar",
                        layer)));
    }

    private static Set<String> namesInCluster() {
        return node.catalog()
                .current()
                .toCompletableFuture()
                .join()
                .all(Kind.IMAGES)
                .keySet();
    }

    private static int status(Executable request) {
        return assertThrows(DockerException.class, request).status();
    }

    private static DockerImage add(
            ImageCatalog catalog, ImageFiles files, Path archive, String tag, ImageRecord.Origin origin)
            throws IOException {
        String name = catalog.newName();
        files.upload(archive, name);
        return catalog.adopt(name, List.of(ImageNames.full(tag)), origin, null);
    }

    @Test
    void removesOnlyItsOwnUnusedImages() throws IOException {
        Scope scope = Scope.open(client, directory.resolve("first"));
        ImageFiles files = new ImageFiles(scope, Map.of());
        ImageCatalog catalog = new ImageCatalog(scope, new Events(), used::contains, files);
        ImageImport.byNode(client, "ci-theirs", archive("theirs", Map.of()), null);
        Set<String> before = Set.copyOf(namesInCluster());

        DockerImage theirs = catalog.require("ci-theirs");
        catalog.tag(theirs, List.of(ImageNames.full("alias:1")));
        assertEquals(409, status(() -> catalog.remove("ci-theirs", true)));
        assertEquals(List.of(Map.of("Untagged", "alias:1")), catalog.remove("alias:1", false));
        assertEquals(409, status(() -> catalog.remove(theirs.id(), true)));
        assertEquals(Optional.empty(), files.archive(catalog.list(), theirs, directory));

        DockerImage old = add(catalog, files, archive("old", Map.of()), "a/b:1", ImageRecord.Origin.ADDED);
        DockerImage similar = add(catalog, files, archive("similar", Map.of()), "a-b:1", ImageRecord.Origin.ADDED);
        DockerImage next = add(catalog, files, archive("next", Map.of()), "a/b:1", ImageRecord.Origin.ADDED);
        assertEquals(List.of(), catalog.require(old.id()).tags());
        assertEquals("next", catalog.require("a/b:1").config().at("/Cmd/0").asText());
        catalog.tag(next, List.of(ImageNames.full("second")));
        assertEquals(409, status(() -> catalog.remove(next.shortId(), false)));

        used.add(next.id());
        catalog.remove("second", false);
        assertEquals(409, status(() -> catalog.remove("a/b:1", false)));
        catalog.remove("a/b:1", true);
        assertEquals(404, status(() -> catalog.require("a/b:1")));
        client.askWith("force=true", TAG, new Named(similar.name()), "ci-theirs");
        assertEquals(List.of(Map.of("Deleted", old.id())), catalog.prune(image -> true, record -> true));

        used.clear();
        assertEquals(List.of(Map.of("Deleted", next.id())), catalog.prune(image -> true, record -> true));
        assertEquals(
                Set.of(similar.name()),
                namesInCluster().stream().filter(name -> !before.contains(name)).collect(Collectors.toSet()));
    }

    @Test
    void theCleanerRemovesOnlyTheBuildsOfItsSession() throws IOException {
        Scope scope = Scope.open(client, directory.resolve("second"));
        ImageFiles files = new ImageFiles(scope, Map.of());
        ImageCatalog catalog = new ImageCatalog(scope, new Events(), used::contains, files);
        String label = "org.testcontainers.sessionId";
        List<ImageArchives.Part> parts = List.of(
                new ImageArchives.Part(archive("first", Map.of(label, "2")), 0, List.of()),
                new ImageArchives.Part(archive("second", Map.of(label, "1")), 0, List.of()));
        Path joined = directory.resolve("joined.tar");
        ImageArchives.write(parts, Files.newOutputStream(joined));
        add(catalog, files, ImageArchives.extract(joined, 0, directory), "other-session", ImageRecord.Origin.BUILT);
        add(catalog, files, ImageArchives.extract(joined, 1, directory), "built", ImageRecord.Origin.BUILT);
        add(catalog, files, archive("loaded", Map.of(label, "1")), "loaded", ImageRecord.Origin.ADDED);

        Images restarted = new Images(scope, new Events());
        restarted.addTo(new DockerServer(), used::contains, container -> container);
        assertEquals("second", restarted.require("built").config().at("/Cmd/0").asText());
        restarted.removeMatching(new Filters(Map.of("name", List.of("built"))));
        restarted.removeMatching(new Filters(Map.of("label", List.of(label + "=1"))));

        assertEquals(404, status(() -> restarted.require("built")));
        restarted.require("loaded");
        restarted.require("other-session");
    }
}
