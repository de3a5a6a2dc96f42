package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.browser.Browser;
import dev.stardust.chaos.jvm.JvmCluster;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.support.DryRun;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Secrets;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Tokens;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import java.nio.file.Path;
import java.util.List;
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
 * Checks the dashboard's deployment pages and confirmations, with fake guests. The screenshots go to
 * {@code target/reports/dashboard}.
 */
@Tag("linux-portable")
@Timeout(600)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class DashboardDeploymentTest {
    private static final String RUN = "run -d --net none -m 128MiB --name ";
    private static final String COMPOSE =
            """
            services:
              db: {image: %s, pull_policy: never, network_mode: none, stop_grace_period: 0s, mem_limit: 128m, command: [sleep, "9999"], volumes: ["data:/data"]}
            volumes: {data: {x-stardust: {size: 16MiB}}}
            """;

    private static final String APP =
            """
            name: app
            vms:
              - {name: web, count: 1, image: app, memory: 128MiB, networks: [], command: [sleep, "9999"]} # The front.
              - {name: worker, count: 1, image: app, memory: 128MiB, networks: [], command: [sleep, "9999"]}
              - {name: db, image: app, memory: 128MiB, networks: [], command: [sh, -c, "sleep 9999"]}
            """;

    private JvmCluster cluster;
    private Operator admin;
    private DashboardUser user;
    private Browser page;

    @BeforeAll
    void start(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory) throws Exception {
        cluster = JvmCluster.start(directory, 1);
        admin = cluster.operator();
        String disk = directory.resolve("next.ext4").toString();
        External.run(
                60,
                List.of(
                        "/sbin/mke2fs",
                        "-q",
                        "-t",
                        "ext4",
                        "-d",
                        directory.resolve("app").toString(),
                        disk,
                        "4M"));
        admin.out("image import --boot --init agent --name next " + disk);
        user = new DashboardUser(admin.at());
        page = user.browser;
        user.signIn(admin);
    }

    @AfterEach
    void reset() throws Exception {
        page.script(
                "document.querySelectorAll('.task [aria-label=Dismiss]').forEach(each => each.click()); document.querySelector('dialog')?.close()");
        user.go("");
        admin.removeEverything();
    }

    @AfterAll
    void stop() throws Exception {
        DashboardUser.closeBoth(user, cluster);
    }

    @Test
    void failedDeployIsReportedAndShownEverywhereAfterAReload() throws Exception {
        admin.with("deploy", APP).ok();
        user.go("deployments/app/file");
        // Only a deploy that waits sees this crash.
        user.edit("sleep 9999", "sleep 3; echo unknown option; exit 1");
        user.preview("app: 1 changed VM");
        user.press("Deploy");
        user.confirm();
        page.await(".task[data-state=failed]", "unknown option");
        user.look("deploy-failed");
        assertFalse(asksBeforeAReload(), "the history has the file");

        page.open(page.script("return location.href").asText());
        page.await(".title .badge.bad", "failed");
        String cause = admin.get("/deployments/app").at("/summary/cause").asText();
        assertTrue(cause.contains("db"), cause);
        page.await(".notice", cause.substring(1));
        page.await("td .badge.bad", "crashed");
        user.go("deployments");
        page.await("tr:has(.badge.bad)", cause);
        user.look("list-failed");
        user.go("");
        page.await(DashboardUser.tile("db") + ".bad", "crashed");
        user.look("map-failed");
        user.go("deployments/app/history");
        page.await("tr:has(.badge.bad) .changes", "command");
        page.await(
                "tr:has(.badge.bad)",
                admin.get("/deployments/app").at("/history/1/by").textValue());
        user.look("history-failed");

        page.click(".page-head button", "Roll back");
        user.confirm();
        user.awaitTask();
        page.await(".title .badge.good", "ready");
    }

    @Test
    @Tag("soak")
    void editThatWasRolledBackIsProtectedFromAReload() throws Exception {
        admin.with("deploy", APP + "update: {healthyS: 10}").ok();
        user.go("deployments/app/file");
        user.edit("sleep 9999", "sleep 3; exit 1");
        user.preview("app: 1 changed VM");
        user.press("Deploy");
        user.confirm();
        page.await(".task[data-state=failed]", "rolled back");
        assertTrue(asksBeforeAReload());

        user.go("deployments/app/file");
        assertTrue(editor().contains("exit 1"));
        user.press("Discard the edit");
        assertFalse(asksBeforeAReload());
    }

    private boolean asksBeforeAReload() {
        return page.script("return !dispatchEvent(new Event('beforeunload', {cancelable: true}))")
                .asBoolean();
    }

    @Test
    void overviewListsThePublishedPorts() throws Exception {
        String address = "127.0.0.1:" + LocalCluster.freePortBase(1);
        String ports = "networks: [{ports: ['" + address + ":5432']}], command: [sh";
        admin.with("deploy", APP.replace("networks: [], command: [sh", ports)).ok();
        user.go("deployments/app");
        page.await("tr:has(code)", "db" + address + "node-15432/tcp");
        user.look("ports");
    }

    @Test
    void haltedFirstDeployOffersNoRollback() throws Exception {
        String file = APP.replace("sleep 9999", "exit 1")
                .replace("name: db,", "name: db, job: true,")
                .replace("name: web,", "name: web, dependsOn: {db: completed},");
        assertTrue(admin.with("deploy", file).code() != 0);
        user.go("deployments/app");
        page.await("h2", "Deploy halted");
        assertFalse(page.has("button", "Roll back"));
        user.look("halted");
    }

    @Test
    @Tag("soak")
    void editAfterAScaleKeepsTheCountsAndSurvivesOtherPages() throws Exception {
        admin.with("deploy", APP).ok();
        admin.out("deployment scale app worker=0");
        user.go("deployments/app/file");
        user.press("Scale");
        page.await("dialog option", "web, now 1");
        page.await("[data-effect=starts]", "web-2");
        user.look("scale");
        user.confirm();
        user.awaitTask();

        page.await("the editor has the new count", Operator.LIMIT_MS, () -> editor().contains("web, count: 2"));
        user.edit("The front.", "The edited front.");
        user.go("deployments/app/history");
        page.await("pre.file", "web, count: 2");
        user.go("deployments/app/file");
        user.preview("app: no VM changes");
        page.await("tr", "already stopped");
        page.script("history.back()");
        page.await("pre.file", "");
        user.go("deployments/app/file");
        assertTrue(editor().contains("The edited front."));
        user.look("file-edited");

        user.preview("app: no VM changes");
        user.assertSound();
        user.press("Deploy");
        user.awaitTask();
        assertEquals("db\nweb-1\nweb-2\n", admin.out("ps -q --filter state=running"));
        assertTrue(admin.out("deployment inspect app").contains("The edited front."));

        Cli.Answer again =
                admin.with("deploy --prune --scale web=2 --scale worker=0", APP).ok();
        assertFalse(again.err().contains("worker-1"), again.err());
        assertTrue(admin.with("plan --prune --scale worker=0", APP)
                .ok()
                .out()
                .matches("(?s).*web-2 +stop.*worker-1 +gone.*already stopped.*"));
    }

    @Test
    void composeFileWithoutANameUpdatesItsDeploymentWhoseServicesScale() throws Exception {
        String file = COMPOSE.formatted("app").replace(", volumes: [\"data:/data\"]", "");
        admin.with("deploy --name shop", file).ok();
        user.go("deployments/shop/file");
        page.fill("textarea", file.replace("9999", "8888"));
        assertFalse(page.has("[name=container]", ""));
        user.press("Convert");
        user.awaitTask();
        user.preview("shop: 1 changed VM");
        user.press("Back to the file");
        user.press("Discard the edit");

        user.press("Scale");
        page.await("dialog option", "db, now 1");
        user.confirm();
        user.awaitTask();
        assertEquals("shop-db-1\nshop-db-2\n", admin.out("ps -q --filter state=running"));

        user.go("deploy");
        page.fill("textarea", file);
        user.press("Convert");
        user.awaitTask();
        assertFalse(editor().contains("runtime: container"));
        page.click("[name=container]:enabled", "");
        user.awaitTask();
        assertTrue(editor().contains("runtime: container"), editor());
        user.press("Discard the edit");
    }

    @Test
    @Tag("soak")
    void snapshotsKeepTheirScheduleAndOutliveTheirDeployment() throws Exception {
        admin.with("deploy --name shop", COMPOSE.formatted("app")).ok();
        shell("shop-db", "echo saved > /data/file; sync");
        admin.out("deployment snapshot shop");
        admin.out("deployment clone shop@1 preview --ttl 1h");
        admin.out("deployment schedule shop --every 90m --keep 3 --no-memory");
        user.go("deployments/shop/snapshots");
        page.await("main", "without memory is taken every 90 minutes");
        page.await("td", "scheduled");
        user.press("Schedule");
        page.await("dialog .command", "--every 5400s --keep 3 --no-memory");
        user.look("schedule");
        page.click("dialog button", "Cancel");
        page.click("td button", "Clone");
        user.confirm();
        page.click(".task[data-state=done] a", "Open shop-copy");
        page.await("h1", "shop-copy");
        user.awaitTask();
        page.click(".page-head button", "Remove");
        page.await("[data-effect=deletes]", "volume shop-copy-data");
        page.click("dialog button", "Cancel");

        admin.out("deployment rm --force shop");
        user.go("deployments");
        page.await("tr:has(.time:not(:empty))", "clone of shop@1");
        page.await("h2", "Removed deployments");
        user.look("list-clones");
        page.click(".card:last-of-type a", "shop");
        page.await(".title .badge", "removed");
        user.look("removed");
        page.click("tr:last-child button", "Restore");
        page.await("dialog .notice", "its volumes cannot be saved");
        page.click("dialog [name=forget]", "");
        page.await("[data-effect=deletes]", "volume shop-data");
        user.confirm();
        user.awaitTask();
        assertEquals("saved\n", shell("shop-db", "cat /data/file"));

        admin.out("deployment rm --force shop");
        user.press("Remove its data");
        page.await("[data-effect=deletes]", "shop@1");
        user.confirm();
        user.awaitTask();
        assertEquals("", admin.out("deployment snapshots -q"));
    }

    private String editor() {
        page.await("textarea", "");
        return page.script("return document.querySelector('textarea').value").asText();
    }

    @Test
    @Tag("soak")
    void rollbackStatesThatItErasesTheRoot() throws Exception {
        admin.with("deploy --name shop", COMPOSE.formatted("app")).ok();
        admin.with("deploy --name shop", COMPOSE.formatted("next")).ok();
        shell("shop-db", "echo root > /file; echo volume > /data/file; sync");
        assertTrue(
                admin.out("deployment rollback --dry-run shop").matches("(?s).*deletes +the root disk of shop-db.*"));

        user.go("deployments/shop/history");
        page.click("td button", "Roll back");
        page.await("[data-effect=deletes]", "the root disk of shop-db");
        page.await("[data-effect=keeps]", "volume shop-data");
        user.look("confirm-rollback");
        assertEquals("root\n", shell("shop-db", "cat /file"));
        assertFalse(admin.get("/audit").toString().contains("/deployments/shop/rollback"));
        user.confirm();
        user.awaitTask();
        assertEquals("volume\n", shell("shop-db", "cat /data/file"));
        assertTrue(admin.type("exec shop-db cat /file").code() != 0);
    }

    @Test
    @Tag("soak")
    void stopStatesWhetherTheVmIsRemoved() throws Exception {
        admin.out(RUN + "lasting app sleep 9999");
        admin.out(RUN + "passing --rm app sleep 9999");
        user.go("vms/lasting");
        user.press("Stop");
        page.await("[data-effect=keeps]", "the disks of lasting");
        assertFalse(page.has("[data-effect=deletes]", ""));
        page.click("dialog button", "Cancel");

        user.go("vms/passing");
        user.press("Stop");
        page.await("[data-effect=deletes]", "VM passing with all data outside of volumes, because of --rm");
        assertFalse(page.has("[data-effect=keeps]", ""));
        user.look("confirm-stop");
        user.confirm();
        user.awaitTask();
        eventually(() -> assertEquals("lasting\n", admin.out("ps -a -q")));
    }

    @Test
    @Tag("soak")
    void removalAsksAgainIfItWouldDeleteMoreThanItHasShown() throws Exception {
        admin.with("deploy --name shop", COMPOSE.formatted("app")).ok();
        user.go("deployments/shop");
        user.press("Remove");
        page.await("[data-effect=keeps]", "volume shop-data");
        page.click("dialog [name=volumes]", "");
        page.await("[data-effect=deletes]", "volume shop-data");
        admin.out("deployment snapshot shop");
        page.click("dialog [type=submit]:enabled", "");
        page.await("dialog .notice", "nothing was done");
        page.await("[data-effect=deletes]", "snapshot shop@1");
        user.look("confirm-remove");
        assertEquals("running", admin.of("shop-db", "state"));
        user.confirm();
        user.awaitTask();
        assertEquals("", admin.out("volume ls -q") + admin.out("deployment snapshots -q"));
    }

    @Test
    void heldUpdateStatesWhichVmsItsPromotionAndItsRollbackRestart() throws Exception {
        String file =
                "{name: app, update: {canary: 1, healthyS: 0, freshDisks: true}, vms: [{name: web, count: 2, image: %s, memory: 128MiB, networks: [], command: [sleep, '9999']}]}";
        admin.with("deploy", file.formatted("app")).ok();
        admin.with("deploy", file.formatted("next")).ok();
        assertEquals(
                List.of("replaces [web-2]", "restarts [web-2]", "keeps [web-2]"),
                effects(Deployments.PROMOTE, null, "app"));
        assertEquals(
                List.of("replaces [web-1]", "restarts [web-1]", "keeps [web-1]"),
                effects(Deployments.ROLL_BACK, new Deployments.Rollback(null), "app"));
    }

    @Test
    void dryRunsNameTheirObjectsAndChangeNothing() throws Exception {
        admin.out("volume create --size 16MiB spare");
        admin.out("volume snapshot spare");
        admin.with("secret set key", "x").ok();
        admin.with("secret set unused", "x").ok();
        admin.out("token create ann --role viewer");
        admin.out("volume create --size 16MiB rows");
        admin.out(RUN + "db -v rows:/data --secret key app sleep 9999");
        shell("db", "sync");
        admin.out("snapshot create db --name first");
        String volumeSnapshot =
                admin.get("/volume-snapshots").get(0).path("name").asText();

        assertEquals(
                List.of("deletes [db]", "stops [db]", "keeps [rows]", "keeps [first]"),
                effects(Vms.REMOVE, null, "db"));
        assertEquals(List.of("stops [db]", "keeps [db]", "keeps [rows]"), effects(Vms.STOP, null, "db"));
        assertEquals(
                List.of("deletes [db]", "deletes [rows]", "restarts [db]"),
                effects(Snapshots.RESTORE, new Snapshots.Restore("first", true), "db"));
        assertEquals(List.of("deletes [first]"), effects(Snapshots.REMOVE, null, "first"));
        assertEquals(
                List.of("deletes [spare]", "keeps [" + volumeSnapshot + "]"), effects(Volumes.REMOVE, null, "spare"));
        assertEquals(
                List.of("replaces [spare]", "keeps [spare]"),
                effects(Volumes.RESET, new Volumes.GoBack(null, false), "spare"));
        assertEquals(List.of("deletes [app]", "keeps [app]"), effects(Images.REMOVE, null, "app"));
        assertEquals(List.of("deletes [ann]"), effects(Tokens.REVOKE, null, "ann"));
        assertEquals(List.of("deletes [unused]"), effects(Secrets.REMOVE, null, "unused"));
        assertEquals(
                List.of("replaces [key]", "restarts [db]"),
                effects(Secrets.SET, new Secrets.Value(null, null, false), "key"));
        assertEquals("deletes [key, unused]", effects(Clusters.RESET_KEY, null).get(0));
        assertTrue(assertThrows(CliException.class, () -> effects(Volumes.REMOVE, null, "rows"))
                .getMessage()
                .contains("used by db"));

        assertEquals("running", admin.of("db", "state"));
        assertEquals("rows\nspare\n", admin.out("volume ls -q"));
        assertEquals("first\n", admin.out("snapshot ls -q"));
        admin.out("token revoke ann");
    }

    private <Q> List<String> effects(Operation<Q, ?> operation, Q body, String... names) {
        return DryRun.ask(cluster.client(admin.at()), operation, body, "", names).effects().stream()
                .map(effect -> effect.action() + " " + effect.names())
                .toList();
    }

    private String shell(String vm, String script) throws Exception {
        admin.await("/vms/" + vm, "ready", "true");
        return admin.shell(vm, script);
    }
}
