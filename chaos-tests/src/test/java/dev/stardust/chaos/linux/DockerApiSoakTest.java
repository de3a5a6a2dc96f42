package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.ShopImages;
import dev.stardust.chaos.docker.Gateway;
import dev.stardust.chaos.docker.JavaClient;
import dev.stardust.chaos.docker.PodmanService;
import dev.stardust.chaos.docker.ServiceImage;
import dev.stardust.chaos.everyday.CommandResult;
import dev.stardust.chaos.everyday.Row;
import dev.stardust.chaos.everyday.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Runs real clients and services against the gateway, on a machine outside the cluster. */
@Tag("soak")
@Tag("linux-portable")
@Order(2)
@Timeout(1500)
@ExtendWith(SharedCluster.class)
class DockerApiSoakTest {
    private final Teardown teardown = new Teardown();
    private NetworkHosts hosts;
    private Operator user;
    private Gateway gateway;

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    Path directory;

    @BeforeEach
    void takeCluster(NetworkHosts shared) {
        hosts = shared;
        user = hosts.user();
    }

    @AfterEach
    void stopClients() {
        teardown.close();
    }

    private void startGateway(String... options) throws IOException {
        Path storage = Files.writeString(
                directory.resolve("storage.conf"),
                "[storage]\ndriver = \"vfs\"\nrunroot = \"%s/run\"\ngraphroot = \"%1$s/graph\"\n".formatted(directory));
        // Builds stay out of the user's storage, and need no OCI runtime that suits this host's cgroups.
        Cli cli = user.cli()
                .withVariables(Map.of("CONTAINERS_STORAGE_CONF", storage.toString(), "BUILDAH_ISOLATION", "chroot"));
        gateway = teardown.add(new Gateway(hosts.outside(), cli.environment(), directory.resolve("gateway"), options));
    }

    private JavaClient javaClient(ServiceImage... images) throws IOException {
        JavaClient client =
                teardown.add(new JavaClient(gateway.host(), System.getProperty("java.class.path"), directory));
        for (ServiceImage image : images) {
            client.step("load", image.write(directory).toString());
        }
        return client;
    }

    static void assumeDocker() {
        assumeTrue(External.present("docker"), "not run here: the docker command is not installed");
    }

    /** Runs a command line that must succeed, and returns its output. */
    static String out(Shell shell, String line) throws Exception {
        CommandResult result = shell.type(line);
        assertEquals(0, result.code(), () -> line + ": " + result);
        return result.out().strip();
    }

    private void awaitNoGuests() {
        eventually(() -> assertEquals("", user.out("ps -a -q")));
    }

    @Test
    void javaRunsItsModulesAndBuildsAnImage() throws Exception {
        startGateway();
        JavaClient client = javaClient(ServiceImage.values());
        for (String module : List.of("postgres", "mariadb")) {
            String database = client.step(module);
            client.step("sql", database, "create table answers as select 42 as answer");
            assertEquals("42", client.step("sql", database, "select answer from answers"));
            client.step("stop", database);
        }
        assertEquals("", user.out("ps -a -q"));
        assertEquals("BUILT", client.step("get", client.step("built", "built")));
        client.close();
        awaitNoGuests();
        eventually(() -> assertEquals("", user.out("volume ls -q")));
    }

    @Test
    void nodeSuitePassesAndItsCleanerRemovesTheRest() throws Exception {
        String version = External.run(60, List.of("node", "-p", "parseInt(process.versions.node)"));
        assumeTrue(Integer.parseInt(version.strip()) >= 20, "not run here: Testcontainers needs Node.js 20 or later");
        Path module = Cli.home().resolve("chaos-tests");
        External.run(600, List.of(module.resolve("src/test/node/build.sh").toString()));
        startGateway();
        javaClient(ServiceImage.values()).close();
        String suite = module.resolve("target/node/suite.js").toString();
        String results = External.run(
                900, gateway.host().wrap(List.of("HOME=" + directory, "node", "--test-reporter=tap", suite)));
        assertTrue(results.contains("\n# pass 4\n"), results);
        awaitNoGuests();
    }

    @Test
    void warmDatabaseHasNoEarlierRowsAndKeepsItsConnectionsThroughAMigration() throws Exception {
        assumeDocker();
        startGateway("--warm");
        JavaClient client = javaClient(ServiceImage.POSTGRES);
        String cold = client.step("postgres");
        JsonNode start = gateway.latestStart();
        assertEquals("cold", start.path("kind").asText());
        assertTrue(start.path("reason").asText().contains("no earlier start"), start::toString);
        // This database is still running, with its row, while the gateway prepares the snapshot.
        addOrder(client, cold);
        gateway.awaitSnapshots(1);
        client.step("stop", cold);

        client.step("stop", startWarmAndAddOrder(client));
        eventually("a spare is paused", () -> DockerApiTest.pausedVms(user).size() == 1);
        List<String> spares = DockerApiTest.pausedVms(user);
        String database = startWarmAndAddOrder(client);
        assertEquals(spares, List.of(gateway.latestStart().path("vm").asText()));
        Path log = directory.resolve("followed.log");
        Process follower = new ProcessBuilder(gateway.host().wrap(List.of("docker", "logs", "-f", database)))
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        teardown.add(() -> External.kill(follower));
        logAndAwait(client, database, "before", log);
        // Only this session has the table, so a new connection could not hide a broken one.
        client.step("sql", database, "create temporary table session as select 42 as answer");

        String vm = gateway.latestStart().path("vm").asText();
        String target = user.of(vm, "host").equals("node-2") ? "node-3" : "node-2";
        user.cli().runLong("migrate", vm, "--to", target).ok();
        assertEquals(target, user.of(vm, "host"));
        assertEquals("42", client.step("sql", database, "select answer from session"));
        logAndAwait(client, database, "after", log);
        assertEquals(
                List.of("before", "after"),
                Files.readAllLines(log).stream()
                        .filter(line -> line.contains("LOG:  marker "))
                        .map(line -> line.replaceAll(".* ", ""))
                        .toList());
    }

    private String startWarmAndAddOrder(JavaClient client) throws IOException {
        String database = client.step("postgres");
        assertEquals("warm", gateway.latestStart().path("kind").asText());
        addOrder(client, database);
        return database;
    }

    private static void addOrder(JavaClient client, String database) throws IOException {
        client.step("sql", database, "create table if not exists orders (item text)");
        assertEquals("0", client.step("sql", database, "select count(*) from orders"));
        client.step("sql", database, "insert into orders values ('of a test')");
    }

    private static void logAndAwait(JavaClient client, String database, String word, Path log) throws IOException {
        client.step("sql", database, "do $$ begin raise log 'marker %', '" + word + "'; end $$");
        eventually(() -> assertTrue(Files.readString(log).contains("marker " + word), Files.readString(log)));
    }

    @Test
    void spareGivesItsCapacityToAnotherContainer() throws Exception {
        assumeDocker();
        startGateway("--warm", "--memory", "2GiB");
        JavaClient client = javaClient(ServiceImage.BUSYBOX);
        client.step("stop", client.step("web", "page"));
        gateway.awaitSnapshots(1);
        client.step("stop", client.step("web", "page"));
        eventually("a spare is paused", () -> DockerApiTest.pausedVms(user).size() == 1);

        // Each of the three hosts holds one such guest.
        Shell shell = gateway.host().shell(directory.resolve("shell"));
        for (int i = 0; i < 3; i++) {
            assertEquals(1, DockerApiTest.pausedVms(user).size());
            out(shell, "$it run -d localhost/busybox sleep 100000");
        }
        assertEquals(List.of(), DockerApiTest.pausedVms(user));
    }

    @Test
    void eventsShowTheExitCodeOfEachRestart() throws Exception {
        assumeDocker();
        startGateway();
        javaClient(ServiceImage.BUSYBOX).close();
        Shell shell = gateway.host().shell(directory.resolve("shell"));
        String job =
                out(shell, "$it run -d --name job --restart on-failure:2 localhost/busybox sh -c 'sleep 4; exit 7'");
        // The gateway needs this field when a restart falls between two of its polls.
        user.await("/vms/" + Gateway.vm(job), "lastExitCode", "7");
        eventually(() -> assertEquals("exited", out(shell, "$it inspect -f '{{.State.Status}}' job")));

        assertEquals("7", out(shell, "$it wait job"));
        assertEquals(
                "7\n7\n7",
                out(
                        shell,
                        "$it events --since 0 --until $(($(date +%s) + 1)) --filter container=job --filter event=die --format {{.Actor.Attributes.exitCode}}"));
    }

    @Test
    void guestsOfTestsExpireAfterAKilledGatewayAndOthersStay() throws Exception {
        assumeDocker();
        startGateway("--ttl", "20s");
        JavaClient client = javaClient(ServiceImage.BUSYBOX);
        String ofTest = client.step("web", "page", "web");
        Shell shell = gateway.host().shell(directory.resolve("shell"));
        String ofUser = out(shell, "$it run -d localhost/busybox sleep 100000");
        // The guest outlives its time to live while the gateway runs.
        assertEquals("0,,", client.step("exec", ofTest, "sleep 30"));
        assertEquals("page", client.step("get", ofTest));

        gateway.kill();
        eventually(() -> assertEquals(Gateway.vm(ofUser) + "\n", user.out("ps -a -q")));
        user.settle();
        assertEquals("running", user.of(Gateway.vm(ofUser), "state"));
    }

    @Test
    void everydayCommandsGiveTheSameResultsAsOnPodman() throws Exception {
        assumeDocker();
        assumeTrue(External.present("podman"), "not run here: podman is not installed");
        // The table loads its own image of this name.
        user.out("image rm box");
        teardown.add(() -> user.out("load -i " + user.nodes().directory().resolve("box.tar")));
        startGateway();
        Shell ours = gateway.host().shell(directory.resolve("ours"));
        Shell podman =
                PodmanService.start(hosts.addMachine("podman"), teardown).host().shell(directory.resolve("theirs"));
        List<String> wrong = new ArrayList<>();
        for (Row row : Row.all()) {
            String line = row.dockers().type();
            row.dockers().wrong(ours.type(line)).ifPresent(text -> wrong.add("Stardust: " + text));
            row.dockers()
                    .wrong(podman.type(line))
                    .filter(text -> row.serviceDiffers().isEmpty())
                    .ifPresent(text -> wrong.add("podman: " + text));
        }
        assertEquals("", String.join("\n", wrong));
    }

    @Test
    void composeRunsTheShop() throws Exception {
        assumeDocker();
        assumeTrue(
                External.run(60, List.of("sh", "-c", "docker-compose up --help || true"))
                        .contains("--wait"),
                "not run here: it needs docker-compose 2 or newer on the PATH, for example from conda-forge");
        ShopImages.serve(ShopImages.build(), directory, registry -> {
            Process server = hosts.serveOn("node-1", registry);
            teardown.add(() -> External.kill(server));
        });
        startGateway();
        Shell shell = gateway.host().shell(directory.resolve("shell"));
        String compose = "cd '" + ShopImages.PROJECT
                + "' && DB_PASSWORD=secret $it compose -f compose.yaml -f compose.docker.yaml ";
        out(shell, compose + "up --detach");
        eventually(() -> assertEquals("accepted", page("order?book")));
        eventually(() -> assertEquals("book", page("orders")));
        eventually(() -> assertEquals("stored book", out(shell, compose + "logs --no-log-prefix worker")));
        assertEquals("book", out(shell, compose + "exec -T worker /scripts/with-database psql -Atc 'table orders'"));
        assertNotEquals("", user.out("volume ls -q"));

        out(shell, compose + "down --volumes");
        assertEquals("", user.out("ps -a -q") + user.out("volume ls -q"));
        assertEquals("", out(shell, "$it network ls -q --filter name=shop"));
    }

    private String page(String path) {
        String script = "timeout 50 busybox wget -qO- 'http://127.0.0.1:8080/" + path + "' || true";
        return External.run(60, hosts.outside().wrap(List.of("sh", "-c", script)))
                .strip();
    }
}
