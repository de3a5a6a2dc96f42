package dev.stardust.chaos.linux;

import static dev.stardust.chaos.linux.DashboardUser.box;
import static dev.stardust.chaos.linux.DashboardUser.tile;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.browser.Browser;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Operates a cluster of three hosts in Chromium. */
@Tag("linux-portable")
@Timeout(1200)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@ExtendWith(SharedCluster.class)
@Order(5)
class DashboardTest {
    private static final String MARKUP = "<img id=injected src=x>";
    private static final String FILE =
            """
            name: app # MARKUP
            prefix: true
            vms:
              - {name: web, count: 2, memory: 32MiB, args: rate_mibs=0}
              - name: shell
                image: busybox
                memory: 128MiB
                labels: {"<b>": "MARKUP"}
                command: [sh, -c, "echo 'MARKUP'; exec sleep 1d"]
            """
                    .replace("MARKUP", MARKUP);

    private ThreeHosts cluster;
    private Operator admin;
    private DashboardUser user;
    private Browser page;
    private String link;

    @BeforeAll
    @Timeout(600)
    void start(ThreeHosts shared) throws Exception {
        cluster = shared;
        admin = cluster.user();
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
    @Order(0)
    void convertsAComposeFileInJsonAndShowsTheWarningsOfTheCluster() throws Exception {
        admin.out("image import --name pasted "
                + ContainerArchive.write(cluster.nodes().directory().resolve("pasted.tar"), "{}"));
        user.go("deploy");
        page.fill(
                "textarea",
                """
                {"services": {"web": {"image": "pasted", "configs": ["key"]}}, "configs": {"key": {"content": "x"}}}""");
        user.press("Convert");
        user.awaitTask();
        page.await(".notice", "stardust cluster export-key");
        String text =
                page.script("return document.querySelector('textarea').value").asText();
        assertTrue(text.contains("project.configs.key@"), text);
        user.go("");
    }

    @Test
    @Order(1)
    void containerIsNotOfferedALiveMigration() throws Exception {
        ContainerRequirements.assumeContainers();
        admin.out("image import --name tiny "
                + ContainerArchive.write(cluster.nodes().directory().resolve("tiny.tar"), "{}"));
        try {
            admin.out("run -d --name crate --memory 64MiB --runtime container tiny sleep 1d");
            page.await(tile("crate"), "64 MiB");
            page.type(tile("crate"), "m");
            dismiss("dialog", "instead of a live migration");
        } finally {
            admin.out("rm --force crate");
        }
    }

    @Test
    @Order(1)
    void deploymentOfContainersStaysOneWhenItsComposeFileIsOpened() throws Exception {
        ContainerRequirements.assumeContainers();
        admin.out("image import --name crates "
                + ContainerArchive.write(cluster.nodes().directory().resolve("crates.tar"), "{}"));
        String file = "services: {web: {image: crates, network_mode: none, mem_limit: 64m, command: [sleep, %s]}}";
        admin.with("deploy --name crates --runtime container", file.formatted("1d"))
                .ok();
        try {
            user.go("deployments/crates/file");
            page.fill("textarea", file.formatted("2d"));
            user.press("Convert");
            user.awaitTask();
            user.preview("crates: 1 changed VM");
            user.press("Back to the file");
            user.press("Discard the edit");
        } finally {
            user.go("");
            admin.out("deployment rm --force crates");
        }
    }

    @Test
    @Order(2)
    void runsAnApplicationWithOnlyThePage() throws Exception {
        deploy();
        migrate();
        updateAndRollBack();
        snapshotAndClone();
        assertMarkupStaysText();
        assertOtherRoles();
        user.assertNoConsoleErrors();

        // These steps cause failed requests, which the console reports.
        assertErrorsAreMarked();
        assertOutdatedDialogsChangeNothing();
        String session =
                page.script("return sessionStorage.getItem('stardust-session')").asText();
        page.click(".account button", "Sign out");
        for (Member node : cluster.nodes().members()) {
            ApiClient copy = new ApiClient(node.address() + ":" + node.portBase(), session);
            eventually(() -> assertTrue(assertThrows(CliException.class, () -> copy.get("/whoami"))
                    .getMessage()
                    .contains("signed out")));
        }
        page.open(link);
        page.await(".notice", "already used");
        Process relay = startRelay();
        try {
            openRelay(relay);
            page.await(tile("app-shell"), "");
        } finally {
            relay.destroyForcibly().waitFor();
        }
    }

    private void deploy() {
        user.press("Deploy");
        page.fill("textarea", FILE);
        user.preview("app: 3 new VMs");
        page.await(".host [data-outline=app-web-1]", "new");
        assertEquals(0, admin.get("/vms").size());
        user.press("Deploy");
        assertTrue(user.awaitTask().contains("stardust deploy --wait deployment.yaml"));
        page.await(".meter", "3 of 3");
        user.assertSound();

        user.go("vms/app-shell/terminal");
        user.shell("echo $((6 * 7))-$(hostname); echo '" + MARKUP + "'", "42-app-shell");
        assertNoMarkup();
        user.assertSound();
        user.go("vms/app-shell/logs");
        user.go("vms/app-shell/terminal");
        user.shell("exit 7", "42-app-shell");
        page.await(".notice", "exited with code 7");
    }

    private void migrate() {
        user.go("");
        String vm = "app-web-1";
        String first = user.hostOf(vm);
        String second = first.equals("node-2") ? "node-3" : "node-2";
        awaitHistory(vm, first);
        page.drag(tile(vm), box(second));
        assertTrue(user.awaitTask().contains("stardust migrate " + vm + " --to " + second));
        page.await(box(second) + " " + tile(vm), "");
        page.await("[data-move=" + vm + "][data-done=true] .figures", "Pause");
        assertTrue(
                page.text("[data-move] .figures")
                        .matches("(?s)Rounds\\s+[1-9].*Sent\\s+[1-9].*Saved\\s+[1-9].*Pause\\s+[0-9.]+ m?s"),
                page.text("[data-move]"));
        user.assertSound();

        user.go("vms/" + vm);
        page.await(".plot[data-hosts='" + first + " " + second + "'] canvas", "");
        page.await(".card", "was migrated from " + first);
        user.assertSound();

        user.go("");
        page.type(tile(vm), "m");
        page.type("dialog select", first);
        page.await("dialog .command", "--to " + first);
        user.confirm();
        user.awaitTask();
        page.await(box(first) + " " + tile(vm), "");

        user.drain(first, vm);
    }

    private void awaitHistory(String vm, String host) {
        eventually("a measurement of " + vm, () -> admin.get("/vms/" + vm + "/history")
                .findValuesAsText("host")
                .contains(host));
    }

    private void updateAndRollBack() {
        user.go("deployments/app/file");
        user.edit("32MiB", "48MiB");
        user.preview("app: 2 changed VMs");
        page.await(tile("app-web-2"), "restarts");
        user.press("Deploy");
        page.await("[data-effect=restarts]", "app-web-1, app-web-2");
        assertEquals("32", admin.of("app-web-1", "memoryMib"));
        user.confirm();
        user.awaitTask();
        assertEquals("48", admin.of("app-web-1", "memoryMib"));

        user.go("deployments/app/history");
        user.press("Roll back");
        page.await("dialog .command", "stardust deployment rollback --wait app 1");
        user.confirm();
        user.awaitTask();
        assertEquals("32", admin.of("app-web-1", "memoryMib"));
    }

    private void snapshotAndClone() throws Exception {
        user.go("deployments/app/snapshots");
        user.press("Create");
        user.confirm();
        assertTrue(user.awaitTask().contains("Created app@1"));
        page.await("td", "app@1");
        user.assertSound();

        page.click("td button", "Clone");
        page.await("dialog .command", "stardust deployment clone app@1 app-copy");
        user.confirm();
        user.awaitTask();
        user.go("deployments/app-copy");
        page.await("main", "clone of app@1");
        page.await(".meter", "3 of 3");
        user.go("deployments/app/snapshots");
        page.await("td", "app@1");
        admin.out("deployment rm --force app-copy");
    }

    private void assertMarkupStaysText() throws Exception {
        admin.cli().run("snapshot", "create", "app-web-1", "--message", MARKUP).ok();
        Path file = Files.writeString(
                cluster.nodes().directory().resolve(MARKUP + ".yaml"), FILE.replace("count: 2", "count: 1"));
        admin.cli().run("deploy", file.toString()).ok();
        for (String view : List.of(
                "vms/app-shell",
                "vms/app-shell/logs",
                "vms/app-web-1/snapshots",
                "deployments/app/history",
                "events",
                "vms/" + MARKUP)) {
            user.go(view);
            page.await("main", MARKUP);
            assertNoMarkup();
        }
        assertEquals("", page.script("return document.cookie").asText());
    }

    private void assertOutdatedDialogsChangeNothing() throws Exception {
        admin.out("run --name box --memory 32MiB --args rate_mibs=0");
        user.go("vms/box");
        user.press("Remove");
        page.await("[data-effect=deletes]", "VM box");
        admin.out("rm --force box");
        admin.out("run --name box --memory 32MiB --args rate_mibs=0");
        page.click("dialog button[type=submit]", "");
        dismiss("dialog .notice, .task", "replaced by a new VM");
        assertEquals("running", admin.of("box", "state"));

        user.go("deployments/app/file");
        user.edit("32MiB", "64MiB");
        user.preview("app: 1 changed VM");
        admin.out("rm --force app-web-1");
        user.press("Deploy");
        dismiss("dialog .notice", "preview it again");
        page.await(".preview-bar", "Back to the file");
    }

    private void dismiss(String selector, String text) {
        page.await(selector, text);
        page.script("document.querySelector('dialog')?.close()");
        page.awaitNone("dialog");
    }

    private void assertNoMarkup() {
        assertFalse(page.has("#injected", ""));
    }

    private void assertOtherRoles() throws Exception {
        String viewer = cluster.createToken("wall --role viewer");
        String limited = cluster.createToken("ann --role operator --prefix app-web");
        user.signInAgain(viewer);
        for (String view : List.of(
                "",
                "vms/app-web-1",
                "vms/app-web-1/snapshots",
                "deployments/app/history",
                "hosts",
                "images",
                "storage",
                "deploy")) {
            user.go(view);
            assertFalse(page.has("[data-action], textarea, .movable, a[href$=terminal], a[href$=tokens]", ""), view);
        }
        user.signInAgain(limited);
        user.go("");
        page.await(tile("app-web-1"), "");
        assertFalse(page.has(tile("app-shell"), ""));
        user.assertNoConsoleErrors();

        admin.out("token revoke ann");
        page.await(".sign-in .notice", "is revoked");
        page.type("#token", viewer + Browser.ENTER);
        page.await(".who", "viewer");
        int status = page.script(
                        """
                        return fetch('/v1/vms/app-web-1/stop', {method: 'POST',
                            headers: {Authorization: 'Bearer ' + sessionStorage.getItem('stardust-session')}}).then(r => r.status)""")
                .asInt();
        assertEquals(403, status);
        user.signInAgain(Files.readString(cluster.nodes().tokenFile()).strip());
        assertEquals(
                List.of(),
                page.consoleErrors().stream()
                        .filter(error -> !error.matches(".*status of 40[13].*"))
                        .toList());
    }

    private void assertErrorsAreMarked() {
        user.go("deploy");
        page.fill("textarea", "name: x\nvms:\n  - name: x\n    memory: " + MARKUP + "\n");
        user.press("Preview");
        page.await(".editor .wrong", "4");
        page.await(".file-errors", MARKUP);
        assertNoMarkup();
        user.assertSound();
    }

    private Process startRelay() throws IOException {
        Member first = admin.at();
        Path token = Files.copy(
                cluster.nodes().tokenFile(), first.data().resolve("copied-token"), StandardCopyOption.REPLACE_EXISTING);
        return new ProcessBuilder(Cli.command(
                        List.of(),
                        "ui",
                        "--no-open",
                        "--node",
                        "https://127.0.0.1:" + first.portBase(),
                        "--token-file",
                        token.toString()))
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
    }

    private void openRelay(Process relay) throws IOException {
        String relayed = relay.inputReader().readLine();
        assertTrue(
                relayed.startsWith("http://127.0.0.1:")
                        && !relayed.contains(":" + admin.at().portBase()),
                relayed);
        page.open(relayed);
        page.await(".account", "Live from node-1");
    }

    @Test
    @Order(3)
    @Tag("soak")
    void thePageRecoversAfterItsNodeLosesItsMajorityStopsAndReturns() throws Exception {
        Member first = admin.at();
        admin.out("run --name shown --memory 32MiB --args rate_mibs=0");
        Process relay = startRelay();
        try {
            openRelay(relay);
            page.await(tile("shown"), "");
            LocalCluster.killNode(cluster.nodes().member("node-2"));
            LocalCluster.killNode(cluster.nodes().member("node-3"));
            page.await("[data-connection=no-majority]", "cannot reach a majority");
            page.await("[data-connection=no-majority]", "probably node-2, node-3");
            LocalCluster.killNode(first);
            page.await("[data-connection=unreachable]", "does not respond");
            assertTrue(page.has(tile("shown"), ""));

            cluster.nodes().start(first);
            cluster.nodes().start(cluster.nodes().member("node-2"));
            page.await(".account", "Live from node-1");
            page.await(".problem", "node-3");
        } finally {
            relay.destroyForcibly().waitFor();
        }
    }
}
