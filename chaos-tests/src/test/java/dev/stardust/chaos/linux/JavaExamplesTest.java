package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.lab.SharedLibraries;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.client.Clone;
import dev.stardust.ops.client.CloneConfig;
import dev.stardust.ops.client.ExecResult;
import dev.stardust.ops.client.StardustClient;
import dev.stardust.ops.client.StardustException;
import dev.stardust.ops.client.StardustException.Code;
import dev.stardust.ops.client.VmConfig;
import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Compiles and runs the examples of {@code docs/reference/java-api.md}, each with the class path that the page names. */
@Tag("linux-portable")
@Timeout(value = 300, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
@ExtendWith(PortableNodes.Pair.class)
class JavaExamplesTest {
    private static PortableNodes pair;
    private static StardustClient client;
    private static String page;
    private static List<String> examples;

    @TempDir
    Path directory;

    @BeforeAll
    static void read(PortableNodes given) throws IOException {
        pair = given;
        client = StardustClient.of(
                pair.nodes().client(pair.first()).address(), pair.nodes().tokenFile());
        page = Files.readString(Cli.home().resolve("docs/reference/java-api.md"));
        examples = Pattern.compile("(?s)```java\\n(.*?)```")
                .matcher(page)
                .results()
                .map(block -> block.group(1))
                .toList();
        assertEquals(2, examples.size(), "give each example a test");
    }

    @Test
    void theClientDeploysSnapshotsClonesAndMigrates() throws IOException {
        Files.writeString(
                directory.resolve("web.yaml"),
                "{name: web, vms: [{name: web, image: busybox, memory: 128MiB, command: [sleep, '86400']}]}");
        Path program =
                program("import dev.stardust.ops.client.*;", examples.get(0) + "System.out.println(copy.host());");
        String firstHost = java("-cp", clientClassPath(), program.toString());
        assertEquals(
                firstHost.equals("node-1") ? "node-2" : "node-1",
                client.awaitReady("copy").host());
        client.exec("copy", "test", "-e", "/prepared").requireSuccess();
        client.remove("copy");
        client.removeDeployment("web");
        client.removeSnapshot("prepared");
    }

    @Test
    void anEmbeddedNodeRunsAVm() throws IOException {
        String example = examples.get(1)
                .replace("/tmp/node", directory.resolve("node").toString())
                .replace("7800", Integer.toString(LocalCluster.freePortBase(1)))
                .replaceFirst("}\\s*$", "System.out.println(\"read \" + details);}");
        Path program = program(
                "import com.fasterxml.jackson.databind.node.*; import dev.stardust.ops.node.EmbeddedNode; import dev.stardust.ops.resource.*;",
                example);
        List<String> arguments = new ArrayList<>(
                page.lines().filter(line -> line.startsWith("--add-opens=")).toList());
        Collections.addAll(arguments, "-cp", Installation.classPath(), program.toString());
        String output = java(arguments.toArray(String[]::new));
        assertTrue(output.matches("(?s).*read Details.*name=small.*state=running.*"), output);
    }

    @Test
    void eachTestGetsItsOwnClone() throws Exception {
        loadRedis();
        assertEquals(
                "PASS DEL user:1 user:2 user:3 -> :3\nPASS DBSIZE -> :1000",
                java(
                        "-cp",
                        clientClassPath(),
                        Cli.home().resolve("examples/ci/ClonePerTest.java").toString(),
                        "redis"));
        assertTrue(client.vms().stream().noneMatch(vm -> vm.name().startsWith("ci-")));
    }

    /** Debian has one program for all of Redis, which acts by the name that it is started with. */
    private void loadRedis() throws Exception {
        Path program = External.find("redis-check-rdb")
                .orElseThrow(() -> new AssertionError("install the package redis-tools"));
        Path archive = ContainerArchive.withHostFiles(
                directory.resolve("redis.tar"),
                SharedLibraries.of(List.of(program), directory).values(),
                Map.of("/bin/redis-server", program));
        pair.cli().runLong("load", "-i", archive.toString()).ok();
    }

    @Test
    void theClientReachesTheFreePortsOfImagesClonesAndBundles() throws Exception {
        Path image = ContainerArchive.write(directory.resolve("site.tar"), "{\"ExposedPorts\": {\"80/tcp\": {}}}");
        pair.cli().runLong("load", "-i", image.toString()).ok();
        String script = "busybox httpd -p 127.0.0.1:81; echo waiting >&2; until test -e /tmp/go; do sleep 0.1; done;"
                + " busybox httpd -h /etc; echo serving on 80; exec sleep 9999";
        client.run(VmConfig.named("site")
                .image(client.pull("site"))
                .command("sh", "-c", script)
                .publish("81")
                .publishAll());
        assertEquals("waiting", client.awaitLog("site", "^wait"));
        StardustClient impatient = client.withTimeout(Duration.ofSeconds(2));
        assertEquals(
                Code.TIMEOUT,
                assertThrows(StardustException.class, () -> impatient.awaitPort("site", 80))
                        .code(),
                "the relay accepts connections, but the guest does not");
        assertEquals(
                new ExecResult(1, "", ""),
                client.exec("site", "/proc/self/exe", "--listens", "81"),
                "a server on the guest's loopback does not count");
        client.exec("site", "touch", "/tmp/go").requireSuccess();
        InetSocketAddress original = client.awaitPort("site", 80);
        assertServes(original);
        assertTrue(original.getAddress().isLoopbackAddress(), original::toString);
        assertEquals("serving on 80", client.awaitLog("site", "on \\d+"));
        assertEquals("waiting\nserving on 80\n", client.logs("site"));

        Path bundle = directory.resolve("site.smolmachine");
        pair.cli().runLong("pack", "site", "-o", bundle.toString()).ok();
        client.migrate("site", client.vm("site").host().equals("node-1") ? "node-2" : "node-1");
        assertEquals(original, client.awaitPort("site", 80));
        assertServes(original);
        client.remove("site");
        pair.cli().run("image", "rm", "site").ok();

        VmConfig packed = VmConfig.named("packed").publishAll();
        assertEquals(
                Code.REFUSED,
                assertThrows(StardustException.class, () -> client.runTrustedBundle(bundle, packed))
                        .code());
        client.runBundle(bundle, packed.ttl(Duration.ofHours(1)));
        assertServes(client.awaitPort("packed", 80));
        Clone clone = client.clone("packed", "site", CloneConfig.defaults().publishAll());
        try (clone) {
            client.awaitReady(clone.name());
            client.sleep(clone.name());
            assertServes(clone.awaitPort(80));
        }
        assertTrue(client.vms().stream().noneMatch(vm -> vm.name().equals("site")));
        client.remove("packed");
    }

    private static void assertServes(InetSocketAddress server) throws IOException {
        try (Socket socket = new Socket(server.getAddress(), server.getPort())) {
            socket.getOutputStream().write("GET /passwd HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            String page = new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII);
            assertTrue(page.contains("ann:x:1000"), page);
        }
    }

    private Path program(String imports, String statements) throws IOException {
        return Files.writeString(
                directory.resolve("Example.java"),
                "%s import java.nio.file.Path; class Example { public static void main(String[] args) throws Exception { %s } }"
                        .formatted(imports, statements));
    }

    private static String clientClassPath() {
        return Stream.concat(
                        Stream.of(Cli.home()
                                .resolve("ops/target/stardust-client.jar")
                                .toString()),
                        Stream.of(Installation.classPath().split(":"))
                                .filter(jar -> jar.matches(".*/jackson-(core|databind|annotations)-[^/]*")))
                .collect(Collectors.joining(":"));
    }

    private String java(String... arguments) {
        List<String> command = new ArrayList<>(List.of("env", "--chdir", directory.toString()));
        pair.cli().environment().forEach((name, value) -> command.add(name + "=" + value));
        Collections.addAll(
                command, System.getProperty("java.home") + "/bin/java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC");
        Collections.addAll(command, arguments);
        return External.run(240, command).strip();
    }
}
