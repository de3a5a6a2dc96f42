package dev.stardust.chaos.linux;

import static dev.stardust.chaos.linux.DashboardUser.box;
import static dev.stardust.chaos.linux.DashboardUser.tile;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.browser.Browser;
import dev.stardust.chaos.jvm.JvmCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.vm.worker.protocol.Breakpoint;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Checks the dashboard's sessions, actions and problems in a browser, on a cluster in one JVM. */
@Timeout(600)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class DashboardClusterTest {
    private static final String RUN = "run -d --net none -m 128MiB --name ";

    private JvmCluster cluster;
    private Operator admin;
    private DashboardUser user;
    private Browser page;
    private String link;

    @BeforeAll
    void start(@TempDir Path directory) throws Exception {
        cluster = JvmCluster.start(directory, 3);
        admin = cluster.operator();
        admin.out("cluster set rebalance off");
        user = new DashboardUser(admin.at());
        page = user.browser;
        link = user.signIn(admin);
    }

    @AfterAll
    void stop() throws Exception {
        DashboardUser.closeBoth(user, cluster);
    }

    @Test
    @Order(1)
    void aUsedLinkKeepsTheSessionAndSigningOutEndsItOnAllNodes() throws Exception {
        String session = session();
        page.open(link);
        page.await(".notice", "still signed in");
        assertEquals(session, session());
        user.look("used-link");

        for (Member node : cluster.members()) {
            cliOf(node, session).run("ps").ok();
        }
        page.click(".account button", "Sign out");
        for (Member node : cluster.members()) {
            eventually(() -> cliOf(node, session).run("ps").refused(6, "signed out"));
        }
        user.signIn(admin);
    }

    @Test
    @Order(2)
    void aDoubleClickCreatesOneVolumeSnapshotWhichCanBeRestoredAndRemoved() throws Exception {
        admin.out(RUN + "writer -v data:/data " + JvmCluster.LINUX);
        shell("writer", "echo first >/data/note; sync");
        user.go("volumes");
        page.doubleClick("td button", "Snapshot");
        user.awaitTask();
        admin.settle();
        assertEquals(List.of("data@1"), admin.get("/volume-snapshots").findValuesAsText("name"));

        shell("writer", "echo second >/data/note; sync");
        admin.out("stop writer");
        page.click("td button", "Restore");
        user.confirm();
        assertTrue(user.awaitTask().contains("data@2"));
        user.go("vms/writer");
        page.doubleClick("main button", "Start");
        user.awaitTask();
        assertFalse(page.has("dialog, .task", ""));
        assertEquals("first\n", shell("writer", "cat /data/note"));

        admin.out("rm -f writer");
        admin.out("volume rm data");
        user.go("volumes");
        page.await("td", "its volume was removed");
        page.click("button[title='stardust volume rm data@2']", "");
        user.confirm();
        user.awaitTask();
        assertEquals(List.of("data@1"), admin.get("/volume-snapshots").findValuesAsText("name"));
    }

    @Test
    @Order(3)
    void eventsNameTheirTokenAndAreFilteredByTheShownTime() throws Exception {
        page.devTools("Emulation.setTimezoneOverride", Map.of("timezoneId", "Asia/Kathmandu"));
        user.go("tokens");
        user.press("Create");
        page.fill("dialog [name=name]", "ann");
        user.confirm();
        admin.out("token create bob --role viewer");
        page.script("document.querySelector('.task [aria-label=Dismiss]')?.click()");

        user.go("events");
        page.await("tr", "create token bob");
        page.fill("[type=search]", "create token ann");
        page.await("one event is left", Operator.LIMIT_MS, () -> !page.has("tr", "create token bob"));
        assertEquals("token root@" + admin.at().address(), page.text("[data-label=By]"));
        assertTrue(admin.out("events bob").contains(" (token root)"));

        page.fill("[type=search]", page.text("[data-label=Time]"));
        page.await("[data-label=Event]", "create token ann");
        String hiddenTime =
                admin.get("/events?name=ann").findValuesAsText("time").get(0);
        page.fill("[type=search]", hiddenTime);
        page.await(".more", "Nothing matches");
    }

    @Test
    @Order(4)
    void theMapRefusesADrainedHostAndACancelledMigrationHasNotFailed() throws Exception {
        admin.out("run --name busy --host node-1 --memory 64MiB --args rate_mibs=0");
        admin.out("drain node-3 --watch");
        user.go("");
        page.await(box("node-3"), "drained");
        page.drag(tile("busy"), box("node-3"));
        assertFalse(page.has(".task", ""));
        admin.out("node ready node-3");
        user.go("rebalance");
        page.await(".preview-bar", "The cluster is balanced: no single move");
        page.await("td", "it was started with --host");
        page.await(".preview-bar .check", "Also move containers, by a restart");
        user.go("");
        page.await(tile("busy"), "busy");

        try (Breakpoint target = cluster.breakAt("node-2", Breakpoint.CREATE)) {
            page.drag(tile("busy"), box("node-2"));
            eventually("the target creates the VM", target::isReached);
            page.click("[data-move=busy] button", "Cancel");
            page.await(".task[data-state=done]", "Cancel the migration");
        }
        page.await(".task[data-state=cancelled]", "Migrate busy");
        assertFalse(page.has(".task.bad", ""));
        assertEquals("[]", admin.get("/overview").path("moves").toString());
        page.awaitNone("[data-move]");
        user.look("cancelled");
        page.script("document.querySelectorAll('.task [aria-label=Dismiss]').forEach(each => each.click())");
        admin.out("rm -f busy");
    }

    @Test
    @Order(5)
    @Tag("soak")
    void aCrashedVmDoesNotLookStopped() throws Exception {
        admin.out(RUN + "quiet " + JvmCluster.LINUX);
        admin.out("stop quiet");
        admin.cli()
                .run("run", "-d", "--net", "none", "--name", "broken", JvmCluster.LINUX, "sh", "-c", "sleep 2; exit 3")
                .ok();
        user.go("");
        page.await(tile("broken") + ".bad", "crashed");
        page.await(tile("quiet") + ".off", "stopped");
        user.go("vms");
        page.await(".badge.bad", "crashed");
        user.look("crashed-list");
        user.go("vms/broken");
        page.await(".notice.bad", "code 3");
        user.look("crashed-vm");
        admin.out("rm -f quiet broken");
    }

    @Test
    @Order(6)
    @Tag("soak")
    void aDeadHostIsOneProblemWithItsEffectsAndItsRemedy() throws Exception {
        admin.out("node label node-3 rack=last");
        String vm = "{image: app, memory: 128MiB, networks: [], placement: {prefer: {rack: last}}, name: %s}";
        admin.with(
                        "deploy",
                        "name: other\nvms: [" + vm.formatted("kept, restart: always") + ", "
                                + vm.formatted("disposable, restart: always, restartFrom: image") + "]")
                .ok();
        admin.out(RUN + "shop-db --host node-3 -v shop-rows:/data " + JvmCluster.LINUX);
        admin.out(RUN + "secret --host node-3 -v secret-rows:/data " + JvmCluster.LINUX);
        String limited = admin.out("token create shop --role operator --prefix shop --format {{.token}}")
                .strip();
        List.of("kept", "disposable").forEach(admin::awaitFailoverReady);

        cluster.loseHost("node-3");

        eventually(() -> {
            JsonNode problems = admin.get("/problems");
            assertEquals(List.of("node-3: the node is dead"), problems.findValuesAsText("message"));
            for (String report :
                    List.of(problems.toString(), admin.type("doctor --no-boot").out())) {
                for (String effect : List.of(
                        "VMs that are down: secret, shop-db",
                        "kept \\(now on node-.\\) failed over: [^\"\n]*replicas[^\"\n]* loses no flushed write",
                        "disposable \\(now on node-.\\) failed over: [^\"\n]* loses all later writes",
                        "volumes that are unavailable: secret-rows, shop-rows")) {
                    assertTrue(report.matches("(?s).*" + effect + ".*"), report);
                }
                assertFalse(report.matches("(?s).*(fix:|\"fix\") *:?\"?stardust (tier|df|explain|volume).*"), report);
            }
        });
        user.go("");
        page.await(".problem li", "disposable (now on");
        page.await(tile("secret"), "lost");
        user.look("dead-host");
        page.drag(tile("secret"), box("node-1"));
        assertFalse(page.has(".task", ""));

        user.go("vms/secret");
        page.await(".notice", "'stardust up' on node-3");
        page.await(".facts", "cannot migrate while its host is down");
        user.look("lost-vm");
        user.go("vms/secret/terminal");
        page.await(".empty", "secret is unreachable");
        user.look("lost-terminal");
        assertTrue(admin.out("explain secret").contains("'stardust up' on node-3"));

        user.go("hosts/node-3");
        user.press("Remove");
        page.await("dialog .notice", "still has VM");
        page.click("dialog [name=force]", "");
        page.await("[data-effect=deletes]", "VMs secret, shop-db with");
        user.look("confirm-remove-host");
        page.click("dialog button", "Cancel");

        user.signInAgain(limited);
        user.go("");
        page.await(".problem li", "VMs that are down: shop-db.");
        assertEquals("1 VM", page.text(box("node-3") + " header .muted"));
        for (String host : List.of("node-1", "node-2")) {
            assertEquals("0 VMs", page.text(box(host) + " header .muted"));
        }
        user.look("prefix");
        String seen = page.text("main")
                + cliOf(admin.at(), limited)
                        .run("node", "ls", "--format", "json")
                        .ok()
                        .out();
        assertFalse(seen.matches("(?s).*(no problems|secret|kept|disposable).*"), seen);
    }

    private String session() {
        return page.script("return sessionStorage.getItem('stardust-session')").asText();
    }

    private Cli cliOf(Member node, String token) throws Exception {
        Path file = Files.writeString(cluster.directory().resolve("other.token"), token);
        return Cli.of(cluster, node).withVariables(Map.of("STARDUST_TOKEN_FILE", file.toString()));
    }

    private String shell(String vm, String script) throws Exception {
        admin.await("/vms/" + vm, "ready", "true");
        return admin.shell(vm, script);
    }
}
