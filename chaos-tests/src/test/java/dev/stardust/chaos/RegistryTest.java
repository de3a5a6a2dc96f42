package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.Cli.Answer;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Pulls from and pushes to Debian's docker-registry, which skopeo fills, with one node. No VM runs. */
class RegistryTest {
    private static final int TIMEOUT_MS = 60_000;
    private static final int TOOL_TIMEOUT_S = 60;
    private static final int NOT_FOUND = 3;
    private static final int REFUSED = 6;
    private static final ObjectMapper JSON = new ObjectMapper();

    /** ann with the password "pass", by bcrypt. */
    private static final String USERS = "ann:$2b$04$JLP8jq1Ooj2AkPv22xupA.5PdSzfjLeL.nsAOslEfobv8U3bhCz5W\n";

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static LocalCluster nodes;
    private static Process registry;
    private static String host;
    private static Map<String, String> environment;

    @BeforeAll
    static void start() throws Exception {
        nodes = new LocalCluster(directory);
        int base = LocalCluster.freePortBase(1);
        host = "127.0.0.1:" + (base + 9);
        startRegistry();
        Member node = nodes.add(1, base);
        Files.createDirectories(node.data());
        Files.writeString(node.data().resolve("node.yaml"), "registry: http://" + host + "\n");
        nodes.start(node);
        nodes.awaitState(node, "standby", TIMEOUT_MS);
        environment = new HashMap<>(Cli.of(nodes, node).environment());
        environment.put("REGISTRY_AUTH_FILE", directory.resolve("none.json").toString());
        environment.put("HOME", directory.toString());
        environment.put("XDG_CONFIG_HOME", directory.toString());
        cli("cluster", "init").ok();
        nodes.awaitState(node, "member", TIMEOUT_MS);
        fill("team/app:1.2", "7");
        fill("team/odd:1", "no name");
    }

    private static void startRegistry() throws IOException {
        Files.writeString(directory.resolve("users"), USERS);
        Path config = Files.writeString(
                directory.resolve("registry.yml"),
                String.join(
                        "\n",
                        "version: 0.1",
                        "storage: {filesystem: {rootdirectory: " + directory.resolve("store") + "}}",
                        "http: {addr: '" + host + "'}",
                        "auth: {htpasswd: {realm: test, path: " + directory.resolve("users") + "}}"));
        registry = new ProcessBuilder("docker-registry", "serve", config.toString())
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("registry.log").toFile())
                .start();
        eventually(() -> new Socket(InetAddress.getLoopbackAddress(), Integer.parseInt(host.split(":")[1])).close());
    }

    @AfterAll
    static void end() {
        if (registry != null) {
            External.kill(registry);
        }
        if (nodes != null) {
            nodes.close();
        }
    }

    private static Answer cli(String... args) throws IOException, InterruptedException {
        return Cli.finish(Cli.command(List.of(), args), environment, TOOL_TIMEOUT_S);
    }

    private static String skopeo(String... args) {
        List<String> command = new ArrayList<>(List.of("skopeo"));
        command.addAll(List.of(args));
        return External.run(TOOL_TIMEOUT_S, command);
    }

    private static Map<String, Object> blob(Path layout, String type, byte[] bytes) throws Exception {
        String hex =
                HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(bytes));
        Files.write(Files.createDirectories(layout.resolve("blobs/sha256")).resolve(hex), bytes);
        return Map.of(
                "mediaType", "application/vnd.oci.image." + type, "digest", "sha256:" + hex, "size", bytes.length);
    }

    /** An image with a layer of a few files, copied into the registry by skopeo. */
    private static void fill(String name, String user) throws Exception {
        Path root = Files.createDirectories(directory.resolve("root/bin"));
        Files.writeString(root.resolve("hello"), "#!/bin/sh\necho hello\n");
        Path tar = directory.resolve("layer.tar");
        External.run(
                TOOL_TIMEOUT_S,
                List.of(
                        "tar",
                        "-cf",
                        tar.toString(),
                        "--owner=1000",
                        "--group=7",
                        "-C",
                        root.getParent().toString(),
                        "."));
        Path layout = Files.createTempDirectory(directory, "layout");
        Map<String, Object> layer = blob(layout, "layer.v1.tar", Files.readAllBytes(tar));
        Map<String, Object> config = blob(
                layout,
                "config.v1+json",
                JSON.writeValueAsBytes(Map.of(
                        "os",
                        "linux",
                        "architecture",
                        "amd64",
                        "config",
                        Map.of(
                                "Labels",
                                Map.of("team", "a"),
                                "Cmd",
                                List.of("/bin/hello"),
                                "Env",
                                List.of("A=b c"),
                                "WorkingDir",
                                "/bin",
                                "User",
                                user),
                        "rootfs",
                        Map.of("type", "layers", "diff_ids", List.of(layer.get("digest"))))));
        Map<String, Object> manifest = blob(
                layout,
                "manifest.v1+json",
                JSON.writeValueAsBytes(Map.of("schemaVersion", 2, "config", config, "layers", List.of(layer))));
        Files.write(
                layout.resolve("index.json"),
                JSON.writeValueAsBytes(Map.of("schemaVersion", 2, "manifests", List.of(manifest))));
        Files.writeString(layout.resolve("oci-layout"), "{\"imageLayoutVersion\":\"1.0.0\"}");
        skopeo("copy", "--dest-tls-verify=false", "--dest-creds=ann:pass", "oci:" + layout, at(name));
    }

    private static String at(String image) {
        return "docker://" + host + "/" + image;
    }

    @Test
    void pullRunAndPushUseTheLoginThatPodmanStored() throws Exception {
        String name = host + "/team/app:1.2";
        cli("image", "pull", name).refused(REFUSED, "denies access to team/app", "podman login " + host);
        String auth = Base64.getEncoder().encodeToString("ann:pass".getBytes(StandardCharsets.UTF_8));
        Files.writeString(directory.resolve("none.json"), "{\"auths\":{\"" + host + "\":{\"auth\":\"" + auth + "\"}}}");

        Answer pulled = cli("image", "pull", name).ok();
        assertTrue(pulled.out().startsWith("team-app-1-2: "), pulled::toString);
        JsonNode boot = cli("image", "ls", "-o", "json").json().path(0).path("boot");
        assertEquals("[\"/bin/hello\"]", boot.path("workload").path("command").toString());
        Answer same = cli("image", "pull", "team/app:1.2").ok();
        assertTrue(same.out().contains("nothing was fetched"), same::toString);
        cli("image", "pull", "team/app:9").refused(NOT_FOUND, "has no version 9 of team/app; available tags: 1.2");
        cli("image", "pull", "team/odd:1").refused(REFUSED, "stardust: " + host + "/team/odd:1", "no name");

        // Even without a kernel, run finds the local image, and pulls it once it has been removed.
        Answer here = cli("run", name);
        assertTrue(
                here.code() == 125
                        && !here.err().contains("pulled")
                        && here.err().contains("kernel"),
                here::toString);
        cli("image", "rm", "team-app-1-2").ok();
        Answer again = cli("run", "team/app:1.2");
        assertTrue(
                again.err().contains("pulling it as team-app-1-2")
                        && again.err().contains("kernel"),
                again::toString);

        assertPushed(cli("image", "push", "team-app-1-2", "copy:2").ok());
        String log = Files.readString(nodes.members().get(0).data().resolve("node.log"));
        assertFalse(log.contains("\"pass\"") || log.contains("ann:") || log.contains(auth), log);
    }

    private static void assertPushed(Answer pushed) throws Exception {
        assertTrue(pushed.out().contains("pushed to " + host + "/copy:2, "), pushed::toString);
        JsonNode config =
                JSON.readTree(skopeo("inspect", "--config", "--tls-verify=false", "--creds=ann:pass", at("copy:2")));
        assertEquals(
                "{\"User\":\"7\",\"Env\":[\"A=b c\"],\"Cmd\":[\"/bin/hello\"],\"WorkingDir\":\"/bin\",\"Labels\":{\"team\":\"a\"}}",
                config.path("config").toString());
        Path copy = directory.resolve("copy");
        skopeo("copy", "--src-tls-verify=false", "--src-creds=ann:pass", at("copy:2"), "dir:" + copy);
        String layer = JSON.readTree(copy.resolve("manifest.json").toFile())
                .path("layers")
                .path(0)
                .path("digest")
                .asText()
                .substring("sha256:".length());
        String files = External.run(
                TOOL_TIMEOUT_S,
                List.of("tar", "--numeric-owner", "-tvzf", copy.resolve(layer).toString()));
        assertTrue(files.matches("(?s).* 1000/7 +21 \\S+ \\S+ ./bin/hello\n.*"), files);
        // The same files give the same layer, however often they were converted to a disk and back.
        cli("image", "pull", "copy:2", "--name", "third").ok();
        Answer third = cli("image", "push", "third", "copy:3").ok();
        assertTrue(third.out().contains("copy:3, 0 B sent"), third::toString);
    }
}
