package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.linux.ContainerArchive;
import dev.stardust.chaos.linux.ContainerRequirements;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/**
 * Moves real containers behind extra replicas. A container is healthy once its root has the file {@code /ok}, so the test
 * decides when an extra replica is.
 */
@Timeout(600)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class ContainerSurgeTest {
    private static final String EXTRA = "web-1-move";

    private JvmCluster cluster;
    private Operator user;

    @BeforeAll
    void startCluster(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory) throws Exception {
        ContainerRequirements.assumeContainers();
        cluster = new JvmCluster(directory).withRealGuests();
        int ports = LocalCluster.freePortBase(3);
        for (int n = 1; n <= 3; n++) {
            cluster.add(n, ports);
        }
        cluster.form(Operator.LIMIT_MS);
        user = cluster.operator();
        user.out("image import --name box " + ContainerArchive.write(directory.resolve("box.tar"), "{}"));
    }

    @AfterEach
    void reset() throws Exception {
        ready("node-1", "node-2", "node-3");
        user.removeEverything();
    }

    @AfterAll
    void stopCluster() {
        if (cluster != null) {
            cluster.close();
        }
    }

    private void ready(String... hosts) throws Exception {
        for (String host : hosts) {
            user.out("node ready " + host);
        }
    }

    private static String service(String name, String fields) {
        return "{name: " + name + ", runtime: container, image: box, memory: 64MiB, networks: [], stopTimeoutS: 0,"
                + " command: [sh, -c, 'echo started; exec sleep 9999'], " + fields + "}";
    }

    /** Deploys the services on node-3. */
    private void deploy(String... services) throws Exception {
        user.out("drain node-1");
        user.out("drain node-2");
        user.with("deploy", "name: shop\nvms: [" + String.join(", ", services) + "]")
                .ok();
        ready("node-1", "node-2");
    }

    private void deployChecked(int retries) throws Exception {
        deploy(service(
                "web",
                "count: 1, updateConfig: {surge: 1, healthyS: 0}, health: {command: [cat, /ok], intervalS: 1, timeoutS: 60, retries: "
                        + retries + "}"));
        pass("web-1");
        eventually(() -> assertEquals("healthy", user.of("web-1", "health")));
    }

    private void pass(String container) throws Exception {
        eventually(() -> user.shell(container, "echo " + container + " >/ok"));
    }

    private List<String> vms() throws Exception {
        return user.out("ps -a -q").lines().sorted().toList();
    }

    private void awaitExtraReplica() {
        eventually(() -> assertTrue(user.out("ps -q --filter state=running").contains(EXTRA)));
    }

    private void assertUntouched() throws Exception {
        assertEquals("node-3 running", user.of("web-1", "host") + " " + user.of("web-1", "state"));
        assertEquals("started\n", user.out("logs web-1"));
    }

    @Test
    void aNewLeaderFinishesTheMoveOnceTheExtraReplicaIsHealthy() throws Exception {
        deployChecked(10_000);
        cluster.electLeader("node-2");
        assertTrue(user.out("drain node-3 --dry-run").contains("an extra replica serves"));
        Future<String> drain = OnThreeHosts.inBackground(() -> user.out("drain node-3 --watch"));
        awaitExtraReplica();
        cluster.electLeader("node-1");
        assertUntouched();

        pass(EXTRA);

        assertEquals("no VM runs on node-3\n", drain.get());
        assertEquals(List.of("web-1"), vms());
        assertNotEquals("node-3", user.of("web-1", "host"));
        assertEquals("healthy", user.of("web-1", "health"));
        assertEquals("web-1\n", user.shell("web-1", "cat /ok"));
    }

    @Test
    @Tag("soak")
    void theContainerKeepsRunningIfItsExtraReplicaIsUnhealthyOrTheDrainIsCancelled() throws Exception {
        deployChecked(10_000);
        user.out("drain node-3");
        awaitExtraReplica();
        ready("node-3");
        eventually(() -> assertEquals(List.of("web-1"), vms()));
        assertUntouched();
        user.out("deployment rm --force shop");

        deployChecked(2);
        Cli.Answer drain = user.type("drain node-3 --watch");
        assertEquals(6, drain.code(), drain::toString);
        assertTrue(
                drain.err().matches("(?s).*web-1 keeps running.*web-1-move.*health check is failing.*"),
                drain::toString);
        assertEquals(List.of("web-1"), vms());
        assertUntouched();
    }

    @Test
    void theExtraReplicaServesWhileTheContainerFailsOnItsTarget() throws Exception {
        String web = service("web", "count: 1, restart: never, updateConfig: {surge: 1, healthyS: 1}")
                .replace("echo started", "busybox mkdir /lock || exit 1");
        deploy(web);
        eventually(() -> user.shell("web-1", "cd /lock"));

        Cli.Answer drain = user.type("drain node-3 --watch");

        assertEquals(6, drain.code(), drain::toString);
        assertTrue(drain.err().matches("(?s).*web-1 moved.*exited with code 1.*" + EXTRA + ".*"), drain::toString);
        assertEquals("running", user.of(EXTRA, "state"));
        String status = user.out("deployment ls");
        assertTrue(status.contains("failed") && status.contains("web-1 has crashed"), status);
        eventually(() -> assertTrue(user.out("events web-1").contains("its move off node-3 failed")));
        user.out("stop web-1");
        eventually(() -> assertEquals(List.of("web-1"), vms()));
        assertEquals("no VM runs on node-3\n", user.out("drain node-3 --watch"));
    }

    @Test
    @Tag("soak")
    void aRebalanceRestartsContainersOnlyWithPermissionAndReportsACrash() throws Exception {
        deploy(service("web", "count: 2, updateConfig: {healthyS: 0}"));
        String plan = user.out("rebalance --dry-run");
        assertTrue(plan.contains("stays: it is a container") && plan.contains("--allow-restart"), plan);
        user.out("rebalance");
        assertEquals(List.of("node-3", "node-3"), user.get("/vms").findValuesAsText("host"));
        plan = user.out("rebalance --dry-run --allow-restart");
        assertTrue(plan.matches("(?s).*restarts web-. while an extra replica serves.*"), plan);

        user.out("rebalance --allow-restart");

        assertEquals(List.of("web-1", "web-2"), vms());
        assertNotEquals(user.of("web-1", "host"), user.of("web-2", "host"));
        assertTrue(user.out("events shop").contains("removed the extra replica"));
        user.out("deployment rm --force shop");

        deploy(service("db", "count: 2, freshDisk: false").replace("echo started", "busybox mkdir /lock || exit 1"));
        eventually(() -> user.shell("db-1", "cd /lock"));
        eventually(() -> user.shell("db-2", "cd /lock"));
        user.type("rebalance --allow-restart").refused(6, "db-", "exited with code 1");
    }

    @Test
    @Tag("soak")
    void onlyReplicatedServicesWithoutWritableDataGetExtraReplicas() throws Exception {
        user.out("volume create site --host node-3");
        deploy(
                service("reader", "count: 2, volumes: [{name: site, path: /site, readOnly: true}]"),
                service("single", "restart: never"),
                service("writer", "count: 2, volumes: [{name: data, path: /data, size: 16MiB}]"),
                service("keeper", "count: 2, freshDisk: false"));
        List<String> before = vms();
        assertEquals(
                List.of("reader-1", "reader-2"),
                user.get("/nodes/node-3/drain-plan")
                        .valueStream()
                        .filter(move -> move.path("surge").asBoolean())
                        .map(move -> move.path("name").asText())
                        .sorted()
                        .toList());

        user.out("drain node-3 --watch");

        assertEquals(before, vms());
        assertEquals("", user.out("ps -a -q --filter host=node-3"));
        assertTrue(user.out("events shop").contains("removed the extra replica reader-2-move"));
    }
}
