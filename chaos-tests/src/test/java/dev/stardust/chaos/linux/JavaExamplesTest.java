package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.client.StardustClient;
import dev.stardust.ops.setup.launch.Installation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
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
    void eachTestGetsItsOwnClone() {
        assertEquals(
                "PASS rm -r /www && killall httpd\nPASS wget -qO- http://127.0.0.1/ | grep hello",
                java(
                        "-cp",
                        clientClassPath(),
                        Cli.home().resolve("examples/ci/ClonePerTest.java").toString()));
        assertTrue(client.vms().stream().noneMatch(vm -> vm.name().startsWith("ci-")));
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
