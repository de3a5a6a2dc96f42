package dev.stardust.ops.compose;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.spec.DeploymentSpec;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Compares what Stardust reads from a Compose project with what {@code docker-compose config} reads. */
@Tag("soak")
final class ComposeOracleTest {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final int PROJECTS = 500;

    @TempDir
    Path directory;

    @BeforeEach
    void requireOracle() throws Exception {
        assumeTrue(
                new ProcessBuilder("sh", "-c", "docker-compose config --help | grep -q -- --format")
                                .start()
                                .waitFor()
                        == 0,
                "not run here: it needs docker-compose 2 or newer on the PATH, for example from conda-forge");
    }

    @Test
    void readsGeneratedProjectsAlike() throws Exception {
        for (int seed = 0; seed < PROJECTS; seed++) {
            new GeneratedProject(seed).write(directory);
            assertEquals("", compare("seed " + seed, directory, "compose.yaml", "override.yaml"));
        }
    }

    /** A file may be refused only for a key that cannot work. */
    @Test
    void readsSampleProjectsAlike() throws Exception {
        String samples = System.getenv("STARDUST_COMPOSE_SAMPLES");
        assumeTrue(samples != null, "not run here: STARDUST_COMPOSE_SAMPLES names no directory with Compose projects");
        List<Path> files;
        try (Stream<Path> all = Files.walk(Path.of(samples))) {
            files = all.filter(file -> file.getFileName().toString().matches("(docker-)?compose\\.ya?ml"))
                    .sorted()
                    .toList();
        }
        assertFalse(files.isEmpty());
        int converted = 0;
        for (Path file : files) {
            String refusal = compare(
                    file.toString(), file.getParent(), file.getFileName().toString());
            assertTrue(refusal.lines().allMatch(line -> line.contains("cannot work")), file + ": " + refusal);
            refusal.lines().forEach(line -> System.out.println(file.getParent().getFileName() + "/" + line));
            converted += refusal.isEmpty() ? 1 : 0;
        }
        System.out.println(files.size() + " projects were read alike, and " + converted + " converted");
    }

    /** Returns why the project does not convert, or an empty string. */
    private String compare(String what, Path project, String... files) throws Exception {
        ProcessBuilder oracle = new ProcessBuilder("docker-compose", "config", "--format", "json")
                .directory(project.toFile())
                .redirectError(directory.resolve("errors").toFile());
        oracle.environment().keySet().retainAll(Set.of("PATH"));
        oracle.environment().putAll(GeneratedProject.ENVIRONMENT);
        oracle.environment().put("COMPOSE_FILE", String.join(":", files));
        Process process = oracle.start();
        JsonNode theirs = JSON.readTree(
                new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).replace("$$", "$"));
        assertEquals(0, process.waitFor(), what + ": " + Files.readString(directory.resolve("errors")));

        ComposeOptions options = GeneratedProject.options(project, files);
        Project ours = new Project(options, name -> Map.of());
        Set<String> expected = facts(theirs.path("name").asText(), theirs.path("services"));
        Set<String> actual =
                facts(ours.name, JSON.valueToTree(ours.root.get("services").plain()));
        assertEquals(
                expected.stream().filter(fact -> !actual.contains(fact)).toList(),
                actual.stream().filter(fact -> !expected.contains(fact)).toList(),
                what);
        try {
            DeploymentSpec.parse("converted.yaml", Translation.of(options).text());
            return "";
        } catch (ClusterException e) {
            return e.getMessage();
        }
    }

    /** Lists the facts of either form, in which a collection is a list or a map. */
    private static Set<String> facts(String project, JsonNode services) {
        Set<String> facts = new TreeSet<>(Set.of("project " + project));
        services.properties().forEach(entry -> {
            JsonNode service = entry.getValue();
            Consumer<String> add = fact -> facts.add(entry.getKey() + " " + fact);
            add.accept(fields(service, "image=", "restart=", "user=", "working_dir=", "container_name="));
            Stream.of("/command", "/entrypoint", "/healthcheck/test")
                    .filter(key -> service.at(key).isArray())
                    .forEach(key -> add.accept(key
                            + service.at(key)
                                    .valueStream()
                                    .map(JsonNode::asText)
                                    .toList()));
            Stream.of("environment", "labels").forEach(key -> service.path(key)
                    .forEachEntry((name, value) ->
                            add.accept(key + " " + name + (value.isNull() ? "" : "=" + value.asText()))));
            service.path("ports")
                    .forEach(port ->
                            add.accept("port " + fields(port, "host_ip=", "published=", "target=", "protocol=tcp")));
            service.path("volumes")
                    .forEach(mount -> add.accept("mount "
                            + fields(mount, "type=", "source=", "target=", "read_only=false")
                                    .replace("/ ", " ")));
            service.path("secrets")
                    .forEach(secret ->
                            add.accept("secret " + secret.path("source").asText() + " "
                                    + Path.of("/run/secrets")
                                            .resolve(secret.path("target").asText())));
            service.path("depends_on")
                    .forEachEntry((name, need) -> add.accept("needs " + name + " " + fields(need, "condition=")));
            service.path("networks")
                    .forEachEntry((name, network) -> add.accept("network " + name + network.path("aliases")));
            if (service.path("networks").isEmpty() && !service.has("network_mode")) {
                add.accept("network default");
            }
        });
        return facts;
    }

    /** @param fields each as NAME=DEFAULT */
    private static String fields(JsonNode map, String... fields) {
        return Stream.of(fields)
                .map(field -> field.split("=", -1))
                .map(field -> map.path(field[0]).asText(field[1]))
                .collect(Collectors.joining(" "));
    }
}
