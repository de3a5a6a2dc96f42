package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.browser.Browser;
import dev.stardust.chunk.store.file.ProcessUser;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Checks every view of the dashboard, empty, busy and broken, in both themes and at both widths. The screenshots go to
 * {@code target/reports/dashboard}.
 */
@Tag("soak")
@Tag("linux-portable")
@Timeout(1700)
class DashboardViewsTest {
    private static final String LISTS =
            "map deployments deploy vms hosts hosts/node-1 hosts/node-2/drain rebalance events storage images volumes networks ingress secrets tokens";
    private static final String DETAILS =
            "vms/shop-db vms/shop-db/snapshots vms/shop-db/events vms/tools/logs vms/tools/terminal deployments/shop deployments/shop/file deployments/shop/history deployments/shop/snapshots";
    private static final String SHOP =
            """
            name: shop
            prefix: true
            vms:
              - {name: web, count: 4, memory: 64MiB, args: rate_mibs=0}
              - {name: cache, count: 2, memory: 128MiB, args: rate_mibs=0}
              - {name: db, memory: 256MiB, args: ws_mib=96 rate_mibs=1}
            """;

    private ThreeHosts cluster;
    private Operator admin;
    private DashboardUser user;

    @BeforeEach
    void start() throws Exception {
        cluster = ThreeHosts.start();
        admin = cluster.user();
        admin.out("cluster set rebalance off");
        user = new DashboardUser(admin.at());
        user.signIn(admin);
    }

    @AfterEach
    void stop() throws Exception {
        DashboardUser.closeBoth(user, cluster);
    }

    @Test
    void everyViewIsAccessibleAndFitsItsWindow() throws Exception {
        visit("empty", LISTS);

        fill();
        visit("busy", LISTS + " " + DETAILS);
        user.go("tokens");
        user.press("Create");
        user.look("busy-dialog");
        user.browser.click("dialog button", "Cancel");
        user.go("deployments/shop/file");
        user.edit("count: 4", "count: 6");
        user.preview("2 new VMs");
        user.look("busy-plan");
        startSlowMigration();
        user.look("busy-migration");
        admin.out("migrate shop-db --cancel");
        user.assertNoConsoleErrors();

        String lost = admin.of("shop-cache-1", "host").equals("node-1") ? "shop-cache-2" : "shop-cache-1";
        Member dead = cluster.nodes().member(admin.of(lost, "host"));
        LocalCluster.killHost(dead);
        user.browser.await(".host.dead", "");
        user.browser.await(".problem", lost);
        visit(
                "broken",
                LISTS + " deployments/shop hosts/" + dead.name() + " vms/missing vms/" + lost + " vms/" + lost
                        + "/logs");
        user.go("deploy");
        user.edit("memory", "memroy");
        user.press("Preview");
        user.browser.await(".editor .wrong", "");
        user.look("broken-file");
        user.go("");
        LocalCluster.killNode(admin.at());
        user.browser.await("[data-connection=unreachable]", "");
        user.look("broken-unreachable");
        user.browser.click(".account button", "Sign out");
        user.browser.await(".sign-in", "");
        user.look("empty-sign-in");
    }

    /** Uses the actions that {@link DashboardTest} does not. */
    @Test
    void storesASecretOpensAProjectPromotesACanaryAndEndsADrain(@TempDir Path directory) throws Exception {
        user.go("secrets");
        user.press("Create");
        user.browser.fill("dialog [name=name]", "db-password");
        user.browser.fill("dialog [name=value]", "a password");
        user.confirm();
        user.awaitTask();
        assertEquals("db-password\n", admin.out("secret ls -q"));

        admin.out("image import --name box " + ContainerArchive.write(directory.resolve("box.tar"), "{}"));
        Path project = Files.createDirectory(directory.resolve("site"));
        Files.writeString(project.resolve("key"), "x");
        Files.writeString(
                project.resolve("compose.yaml"),
                "{services: {web: {image: box, configs: [key]}}, configs: {key: {file: ./key}}}");
        user.go("deploy");
        user.browser.type("input[name=project]", project.toString());
        user.awaitTask();
        String text = user.browser
                .script("return document.querySelector('textarea').value")
                .asText();
        assertTrue(text.contains("box"), text);

        String file =
                "{name: app, update: {canary: 1, healthyS: 0}, vms: [{name: web, count: 2, memory: 32MiB, args: rate_mibs=0 seed=%d}]}";
        admin.with("deploy", file.formatted(1)).ok();
        admin.with("deploy", file.formatted(2)).ok();
        user.go("deployments/app");
        user.browser.await(".notice", "The canaries run the new revision");
        user.assertSound();
        user.press("Promote");
        user.confirm();
        user.awaitTask();
        admin.await("/vms/web-2", "args", "seed=2");

        admin.out("drain node-3 --watch");
        user.go("hosts/node-3");
        user.press("Accept VMs");
        user.awaitTask();
        admin.out("run --name back --host node-3 --memory 32MiB --args rate_mibs=0");
        user.assertNoConsoleErrors();
    }

    @Test
    void enablesTheIngressAndManagesItsCertificates(@TempDir Path directory) throws Exception {
        assumeTrue(ProcessUser.isRoot(), "not run here: cluster networks need root");
        user.go("ingress");
        user.press("Enable");
        user.browser.fill("dialog [name=email]", "ops@example.test");
        user.browser.click("dialog [name=agreeTerms]", "");
        user.browser.fill("dialog [name=acme]", "https://127.0.0.1:1/dir");
        user.confirm();
        user.awaitTask();
        admin.with(
                        "deploy",
                        "{name: site, network: site, vms: [{name: site, memory: 32MiB, args: rate_mibs=0, http: {hosts: [site.test]}}]}")
                .ok();
        user.browser.await("td", "cannot reach https://127.0.0.1:1/dir");
        user.look("broken-certificate");

        String openssl = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=site -addext subjectAltName=DNS:site.test"
                + " -out %1$s/crt -keyout %1$s/key";
        External.run(60, List.of(openssl.formatted(directory).split(" ", -1)));
        user.press("Add");
        user.browser.fill("dialog [name=chain]", Files.readString(directory.resolve("crt")));
        user.browser.fill("dialog [name=key]", Files.readString(directory.resolve("key")));
        user.confirm();
        user.awaitTask();
        user.browser.await(".badge.good", "uploaded");
        user.browser.await("td", "own_site.test");
        user.look("busy-certificates");

        user.press("Disable");
        user.browser.await("dialog", "HTTPS for site.test");
        user.confirm();
        user.awaitTask();
        user.press("Remove");
        user.confirm();
        user.awaitTask();
        assertEquals("", admin.out("ingress certificate ls -q"));
        user.assertNoConsoleErrors();
    }

    @Test
    void aShellOutlivesItsTabAndLogsAndVolumesShowTheirLatestState() throws Exception {
        SmallKernel.buildBusybox(admin.cli());
        admin.out("volume create data --size 16MiB");
        String script =
                "seq 100000 >&2; printf '10%%\\r50%%\\r100%%\\r\\n'; cat /dev/zero >/data/full; sync; exec sleep 1d";
        admin.cli()
                .runLong(
                        "run",
                        "-d",
                        "--name",
                        "tools",
                        "-m",
                        "128MiB",
                        "-v",
                        "data:/data",
                        "busybox",
                        "sh",
                        "-c",
                        script)
                .ok();
        admin.await("/vms/tools", "ready", "true");
        user.go("vms/tools/terminal");
        user.shell("answer=42; seq 100; echo set-$answer", "set-42");

        user.go("vms/tools/logs");
        user.browser.await(".log", "No space left");
        assertTrue(user.browser.text(".log").contains("\n100%\n"));
        assertFalse(user.browser.has(".log", "50%"));
        user.look("logs");
        user.browser.script("performance.clearResourceTimings()");
        user.browser.click(".segments button", "Errors");
        user.browser.await(".log .stderr", "No space left");
        assertEquals(
                "[]",
                user.browser
                        .script(
                                "return performance.getEntriesByType('resource').filter(each => each.name.includes('offset=0&'))")
                        .toString());

        user.go("volumes");
        user.press("Snapshot");
        user.awaitTask();
        user.browser.await("td", "data@1");
        user.browser.await(".meter .track .bad", "");
        user.browser.await(".meter", " MiB of ");
        user.look("full-volume");

        user.go("vms/tools/terminal");
        user.browser.click(".segments button", "Console");
        user.browser.click(".segments button", "Shell");
        user.browser.await(".xterm-rows", "set-42");
        user.shell("echo still-$answer", "still-42");
        user.look("terminal");
        user.browser.type(".xterm-helper-textarea", "exit" + Browser.ENTER);
        user.browser.click(".notice button", "Connect again");
        user.shell("echo new-$answer-shell", "new--shell");
        user.assertNoConsoleErrors();
    }

    /** {@code scripts/dashboard-image.sh} copies this screenshot into the manual. */
    @Test
    void aMigrationIsSeenMoving() throws Exception {
        fill();
        user.browser.resize(1280, 660);
        startSlowMigration();
        user.browser.await(".arrows.flowing path", "");
        user.browser.await("[data-outline=shop-db]", "from ");
        user.browser.await("the round has sent data", Operator.LIMIT_MS, () -> user.browser
                .text("[data-move]")
                .matches("(?s).*round 1, [1-9][0-9]%.*Sent\\s+[0-9.]+ MiB.*"));
        Files.write(DashboardUser.SCREENSHOTS.resolve("readme.png"), user.browser.screenshot());
    }

    private void fill() throws Exception {
        SmallKernel.buildBusybox(admin.cli());
        for (String zone : List.of("node-1 zone=east", "node-2 zone=east", "node-3 zone=west")) {
            admin.out("node label " + zone);
        }
        admin.with("deploy", SHOP).ok();
        admin.cli()
                .runLong(
                        "run",
                        "-d",
                        "--name",
                        "tools",
                        "--memory",
                        "128MiB",
                        "-v",
                        "data:/data",
                        "busybox",
                        "sh",
                        "-c",
                        "while date; do sleep 5; done")
                .ok();
        for (String vm : List.of("preview", "ci-1", "ci-2", "report")) {
            admin.out("run --name " + vm + " --memory 64MiB --args rate_mibs=0");
        }
        admin.out("sleep preview");
        admin.out("stop report");
        admin.out("snapshot create shop-db --message nightly");
        admin.with("secret set db-password", "secret").ok();
        cluster.createToken("ann --role operator --prefix shop --allow-ports 8000-8099 --expires 90d");
    }

    private void startSlowMigration() {
        user.go("");
        user.browser.await(".page-head", "no problems");
        String target = admin.of("shop-db", "host").equals("node-2") ? "node-3" : "node-2";
        cluster.nodes().client(admin.at()).post("/vms/shop-db/migrate", Map.of("to", target, "mibPerSecond", 1));
        user.browser.await("[data-move=shop-db]", "round 1");
    }

    private void visit(String state, String views) throws IOException {
        for (String view : views.split(" ", -1)) {
            user.go(view.equals("map") ? "" : view);
            if (view.endsWith("terminal")) {
                user.shell("ls /", "proc");
            }
            user.look(state + "-" + view.replace('/', '-'));
        }
    }
}
