package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.linux.CheckedApi.Message;
import dev.stardust.ops.client.ExecResult;
import dev.stardust.ops.client.StardustClient;
import dev.stardust.ops.client.StardustException;
import dev.stardust.ops.client.Vm;
import dev.stardust.ops.client.VmConfig;
import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.FutureTask;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Uses real nodes as programs do: through the OpenAPI description, the event stream and the Java client. */
@Tag("linux-portable")
@Timeout(value = 300, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
@ExtendWith(PortableNodes.Pair.class)
class PortableApiTest {
    private static final String GENERATOR = "org.openapitools:openapi-generator-cli:7.12.0";
    private static final String ANNOTATIONS = "jakarta.annotation:jakarta.annotation-api:2.1.1";

    private static PortableNodes pair;
    private static CheckedApi api;
    private static StardustClient client;

    @BeforeAll
    static void connect(PortableNodes given) throws IOException {
        pair = given;
        api = new CheckedApi(pair.nodes(), pair.first());
        client = StardustClient.of(
                pair.nodes().client(pair.first()).address(), pair.nodes().tokenFile());
    }

    private static void requests(String lines) throws Exception {
        for (String line : lines.lines().toList()) {
            api.ok(line);
        }
    }

    @Test
    void responsesAndJobResultsMatchTheDescription() throws Exception {
        String file = "{name: api-file, prefix: true, vms: [{name: web, count: 2, memory: 32MiB, args: rate_mibs=0}]}";
        api.ok("POST /plans/"
                + api.ok("POST /plans?name=api " + file).path("id").asText());
        api.ok("POST /deployments/api/scale {counts: {web: 1}}");
        assertEquals("stopped", api.ok("GET /vms/api-web-2").path("state").asText());
        api.ok("POST /deployments/api/rollback {}");
        assertEquals(
                "--name api",
                api.ok("GET /deployments/api").at("/history/2/options").asText());
        String upload =
                api.ok("POST /uploads {file: api, mark: one}").path("upload").asText();
        requests(
                """
                POST /deployments/validate FILE
                POST /deployments/plan FILE
                POST /deployments?dry-run=true FILE
                POST /deployments/api/quota?unknown=1 {vms: 5}
                POST /vms {name: api, memory: 32MiB, args: rate_mibs=0, host: node-1, labels: {a: b}}
                POST /vms/api/snapshots {name: api-whole}
                POST /vms/api/snapshots {name: api-devices, type: device}
                POST /snapshots/api-whole/diff {}
                POST /vms/api/restore {snapshot: api-whole, forget: true}
                POST /vms/api/migrate {to: node-2}
                POST /vms/api/console {session: api}
                POST /clones {of: api-whole, names: [api-clone]}
                POST /volumes {name: api, size: 16MiB, host: node-1}
                POST /volumes/api/move {to: node-2}
                GET /nodes/node-2/drain-plan?allow-restart=true
                GET /nodes/node-2/history?seconds=86400
                POST /sign-in/tickets
                POST /sign-in/sessions
                POST /uploads/UPLOAD/end?size=10
                GET /uploads/UPLOAD/parts?offset=0
                GET /snapshots/api-devices
                GET /images/busybox
                GET /registries/seek?name=busybox
                """
                        .replace("FILE", file)
                        .replace("UPLOAD", upload));
        for (String path : api.uncheckedReads()) {
            // The other tests and soak tests of this class cover these routes.
            if (!path.matches(
                    ".*/(stream|drain|drain-plan|backups|authority)|/vms/.*/memory.*|/networks/.*|/nodes/.*/history")) {
                api.ok("GET " + path.replaceAll("\\{\\w+}", "api"));
            }
        }
        api.send(409, api.request("POST", "/cluster/init", ""));
        api.send(412, api.request("GET", "/vms/api/memory", ""));
        api.send(404, api.request("GET", "/nodes/node-1/drain", ""));
        api.send(404, api.request("GET", "/networks/api", ""));
        api.send(404, api.request("GET", "/ingress/authority", ""));
        api.send(401, api.request("GET", "/events/stream", "").setHeader("Authorization", "Bearer wrong"));
        api.send(400, api.request("GET", "/events/stream?after=nonsense", ""));
        api.send(413, api.request("POST", "/vms", " ".repeat((4 << 20) + 1)));
        requests(
                """
                DELETE /deployments/api?force=true
                DELETE /vms/api?force=true
                DELETE /vms/api-clone?force=true
                DELETE /snapshots/api-whole
                DELETE /snapshots/api-devices
                DELETE /volumes/api
                """);
        api.ok("DELETE /uploads/" + upload);

        String job = pair.cli()
                .run("job", "ls")
                .ok()
                .out()
                .lines()
                .filter(row -> row.matches(".* done .* POST /vms/api/migrate .*"))
                .findFirst()
                .orElseThrow()
                .split(" ")[0];
        assertEquals(
                "node-2",
                pair.cli().run("job", "inspect", job).json().at("/result/to").asText());
    }

    @Test
    @Tag("soak")
    void responsesAboutALinuxGuestMatchTheDescription() throws Exception {
        api.ok(
                "POST /vms {name: api-linux, image: busybox, memory: 256MiB, persistentMemory: {size: 16MiB}, host: node-1,"
                        + " balloon: true, command: [sleep, '9999'], health: {heartbeat: true}}");
        client.awaitReady("api-linux");
        requests(
                """
                POST VM/memory/mark {name: one, sizeBytes: 4096}
                POST VM/memory/save
                POST VM/memory/checkpoints {name: one}
                GET VM/memory
                GET VM/memory/regions
                GET VM/memory/checkpoints
                POST VM/gc/init {}
                POST VM/gc/collect {}
                GET VM/gc
                POST VM/balloon {target: 8MiB}
                POST VM/sessions {session: one, command: [id]}
                POST VM/sessions/one/output
                POST VM/copies {copy: one, path: /etc/passwd}
                POST VM/copies/one {step: leave}
                POST VM/add-device {volume: {name: api-data, path: /data, size: 16MiB}}
                POST /volumes/api-data/snapshots {name: one}
                GET /volume-snapshots
                GET VM/attachments
                GET VM/devices
                GET VM
                POST /nodes/node-2/drain {}
                GET /nodes/node-2/drain
                DELETE /nodes/node-2/drain
                DELETE VM?force=true
                DELETE /volumes/api-data@one
                DELETE /volumes/api-data
                POST /rebalance?dry-run=true
                """
                        .replace("VM", "/vms/api-linux"));
    }

    @Test
    void requestSchemasAgreeWithTheParser() throws Exception {
        for (String example : List.of("demo", "web", "linux", "native", "cluster", "persistent-memory/memcached")) {
            assertEquals(
                    Set.of(),
                    api.requestProblems(
                            "/deployments", Files.readString(Cli.home().resolve("examples/" + example + ".yaml"))),
                    example);
        }
        for (String vm : List.of(
                "{}",
                "{name: A}",
                "{name: a, cpus: 99}",
                "{name: a, hypervisor: xen}",
                "{name: a, networks: [{prts: []}]}",
                "{name: a, volumes: [{name: v}]}",
                "{name: a, gc: {before: [lunch]}}")) {
            assertFalse(api.requestProblems("/vms", vm).isEmpty(), vm);
            api.send(
                    400,
                    api.request("POST", "/vms", CheckedApi.YAML.readTree(vm).toString()));
        }
    }

    @Test
    void eventStreamResumesThroughAnotherNode() throws Exception {
        List<CheckedApi> nodes = List.of(api, new CheckedApi(pair.nodes(), pair.second()));
        String cursor = api.follow("", "", first -> true).get(0).id();
        int requests = 120;
        FutureTask<Void> producer = new FutureTask<>(() -> {
            for (int i = 0; i < requests; i++) {
                CheckedApi node = nodes.get(i % 2);
                node.send(404, node.request("POST", "/vms/streamed-" + i + "/start", ""));
            }
            return null;
        });
        new Thread(producer, "event-producer").start();

        // Each request is recorded when it starts and when it fails.
        Set<JsonNode> seen = new HashSet<>();
        for (int turn = 1; seen.size() < 2 * requests; turn++) {
            List<Message> messages = nodes.get(turn % 2).follow("?after=all", cursor, message -> {
                assertNotEquals("gap", message.event(), message::toString);
                if (!message.data().path("name").asText().startsWith("streamed-")) {
                    return false;
                }
                assertTrue(seen.add(message.data()), () -> "duplicate: " + message);
                return seen.size() % 30 == 0;
            });
            cursor = messages.get(messages.size() - 1).id();
        }
        producer.get();
        assertEquals(
                0,
                api.ok("GET /events?name=streamed-7&after=" + cursor)
                        .path("events")
                        .size());
    }

    @Test
    void clientDeploysExecutesAndMigrates() {
        Vm vm = client.deployYaml("{name: java, vms: [{name: java, image: busybox, memory: 128MiB,"
                        + " command: [sleep, '86400'], labels: {owner: zoë}}]}")
                .get(0);
        try {
            assertEquals(Map.of("owner", "zoë"), client.awaitReady("java").labels());
            String input = "zoë\n".repeat(100_000);
            assertEquals(
                    new ExecResult(3, input, "oops\n"),
                    client.exec(
                            "java", input.getBytes(StandardCharsets.UTF_8), "sh", "-c", "cat; echo oops >&2; exit 3"));
            assertEquals(
                    "zoë\n",
                    client.exec("java", input.getBytes(StandardCharsets.UTF_8), "head", "-n1")
                            .stdout());
            assertEquals(
                    StardustException.Code.REFUSED,
                    assertThrows(StardustException.class, () -> client.exec("java", "no-such-program"))
                            .code());
            assertEquals(
                    StardustException.Code.TIMEOUT,
                    assertThrows(StardustException.class, () -> client.withTimeout(Duration.ofSeconds(5))
                                    .exec("java", "sh", "-c", ": >/started; exec tail -f /dev/null"))
                            .code());
            client.exec("java", "test", "-e", "/started").requireSuccess();
            eventually(
                    "the command is killed",
                    () -> client.exec("java", "pidof", "tail").exitCode() != 0);

            String other = vm.host().equals("node-1") ? "node-2" : "node-1";
            assertEquals(other, client.migrate("java", other).to());
            assertEquals(other, client.awaitReady("java").host());
            assertEquals(Vm.State.STOPPED, client.shutDown("java").state());
        } finally {
            client.removeDeployment("java");
        }
        assertEquals(
                StardustException.Code.NOT_FOUND,
                assertThrows(
                                StardustException.class,
                                () -> client.run(VmConfig.named("java").image("absent")))
                        .code());
    }

    @Test
    @Tag("soak")
    void clientConfiguresRestoresAndRestarts() {
        String vm = client.run(VmConfig.named("java-run")
                        .image("busybox")
                        .memoryMib(160)
                        .cpus(1)
                        .host("node-2")
                        .network()
                        .labels(Map.of("a", "b"))
                        .env(Map.of("CODE", "7"))
                        .command("sh", "-c", "until [ -e /exit ]; do sleep 1; done; exit $CODE"))
                .name();
        assertEquals("node-2", client.awaitReady(vm).host());
        assertEquals(160, client.snapshot(vm, "java-before").memoryMib());
        client.exec(vm, "touch", "/later").requireSuccess();
        client.restore(vm, "java-before");
        client.awaitReady(vm);
        assertEquals(1, client.exec(vm, "test", "-e", "/later").exitCode());
        client.shutDown(vm);
        client.start(vm);
        client.awaitReady(vm);
        client.exec(vm, "touch", "/exit");
        assertEquals(7, client.awaitStopped(vm).exitCode());
        client.remove(vm);
        for (JsonNode snapshot : pair.nodes().client(pair.first()).get("/snapshots")) {
            if (snapshot.path("vm").asText().equals(vm)) {
                client.removeSnapshot(snapshot.path("name").asText());
            }
        }
    }

    /** The generator also validates the description against the OpenAPI specification. */
    @Test
    @Tag("soak")
    void generatedClientDeploysAVm(@TempDir Path directory) throws IOException {
        for (String artifact : List.of(GENERATOR, ANNOTATIONS)) {
            External.run(
                    200,
                    List.of(
                            "mvn",
                            "-B",
                            "-q",
                            "dependency:copy",
                            "-Dartifact=" + artifact,
                            "-Dmdep.stripVersion",
                            "-DoutputDirectory=" + directory));
        }
        Path description = Files.write(
                directory.resolve("openapi.json"),
                pair.nodes().client(pair.first()).getBytes("/openapi.json"));
        java(
                "-jar",
                directory + "/openapi-generator-cli.jar",
                "generate",
                "--generator-name=java",
                "--library=native",
                "--input-spec=" + description,
                "--output=" + directory,
                "--global-property=apiTests=false,modelTests=false,apiDocs=false,modelDocs=false",
                "--additional-properties=useJakartaEe=true,openApiNullable=false,containerDefaultToNull=true");
        String classPath = directory + ":" + directory + "/jakarta.annotation-api.jar:"
                + jackson("core|databind|annotations|datatype-jsr310");
        List<String> compile = new ArrayList<>(List.of(
                "com.sun.tools.javac.Main",
                "-cp",
                classPath,
                "-d",
                directory.toString(),
                "src/test/openapi/Deploy.java"));
        try (Stream<Path> files = Files.walk(directory.resolve("src/main/java"))) {
            files.filter(Files::isRegularFile).forEach(file -> compile.add(file.toString()));
        }
        java(compile.toArray(String[]::new));

        assertEquals("generated-1 running 32\ngenerated-2 running 32", java("-cp", classPath, "Deploy"));
        client.removeDeployment("generated");
        client.remove("generated-2");
    }

    private static String jackson(String modules) {
        return Stream.of(Installation.classPath().split(":"))
                .filter(jar -> jar.matches(".*/jackson-(" + modules + ")-[^/]*"))
                .collect(Collectors.joining(":"));
    }

    private static String java(String... arguments) {
        List<String> command = new ArrayList<>(List.of("env"));
        pair.cli().environment().forEach((name, value) -> command.add(name + "=" + value));
        Collections.addAll(
                command, System.getProperty("java.home") + "/bin/java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC");
        Collections.addAll(command, arguments);
        return External.run(240, command).strip();
    }
}
