package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.s3.S3Server;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.RestoreEntry;
import dev.stardust.vm.worker.protocol.BaseExport;
import dev.stardust.vm.worker.protocol.Breakpoint;
import java.io.BufferedReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A file of the fake guest reaches its disk only at a sync, so an unsynced one shows that memory was resumed. */
class JvmDeploymentSnapshotTest extends OnThreeHosts {
    private static String shop(String version, String more) {
        return "name: shop\nvms:\n"
                + "- {name: db, " + VM + on("node-2")
                + ", restart: always, volumes: [{name: rows, path: /data, size: 16MiB, durability: replicated}]}\n"
                + "- {name: web, " + VM + on("node-3") + ", restart: always, env: {VERSION: " + version
                + "}, dependsOn: [db]}\n"
                + more;
    }

    private void assertVersion(String version, String vm) {
        assertEquals("running", user.of(vm, "state"));
        assertTrue(user.get("/vms/" + vm).path("env").toString().contains(version), vm);
    }

    private ClusterState state() {
        return ClusterState.of(cluster.kvStore("node-1").now());
    }

    private void deployWithData(String more) throws Exception {
        user.with("deploy", shop("old", more)).ok();
        shell("db", "echo first >/data/row; sync; echo cached >/data/cache");
    }

    @AfterEach
    void removeSnapshots() throws Exception {
        for (String name : user.out("deployment snapshots -q").lines().toList()) {
            user.out("deployment rm --force " + name);
        }
    }

    @Test
    void aRestoreUndoesAnUpdateWithItsDataAndCanBeUndone() throws Exception {
        deployWithData("- {name: tool, " + VM + "volumes: [{name: reports, path: /out, size: 16MiB}]}\n");
        shell("tool", "echo report >/out/last");
        user.out("stop tool");
        Cli.Answer update = user.with("deploy --snapshot --prune", shop("new", "- {name: extra, " + VM + "}\n"))
                .ok();
        assertTrue(update.err().contains("stardust deployment restore shop shop@1"), update.err());
        shell("db", "echo second >/data/row; sync");
        user.out("rm tool");
        user.out("volume rm reports");

        assertTrue(user.type("deployment restore shop shop@1").ok().err().contains("saved as shop@2"));
        assertEquals("first\ncached\n", shell("db", "cat /data/row; cat /data/cache"));
        assertVersion("old", "web");
        assertEquals(List.of("stopped", "stopped"), List.of(user.of("extra", "state"), user.of("tool", "state")));
        assertEquals(
                3,
                user.get("/deployments/shop").path("summary").path("upToDate").asInt());
        user.out("start tool");
        assertEquals("report\n", shell("tool", "cat /out/last"));
        user.awaitFailoverReady("db");

        user.out("deployment restore shop shop@2 --forget");
        assertEquals("second\n", shell("db", "cat /data/row"));
        assertVersion("new", "web");
        assertEquals("shop@1\nshop@2\n", user.out("deployment snapshots shop -q"));
        user.type("snapshot rm web-1").refused(4, "stardust deployment rm shop@1");
    }

    @Test
    void withoutMemoryTheDisksAreAsAfterAPowerCut() throws Exception {
        deployWithData("");
        assertEquals("shop@1\n", user.out("deployment snapshot shop --no-memory"));
        assertEquals("cached\n", shell("db", "cat /data/cache"));
        user.out("deployment rm --force shop");
        user.out("deployment restore shop shop@1 --forget");
        assertEquals("first\n", shell("db", "cat /data/row"));
        assertNotEquals(0, user.type("exec db cat /data/cache").code());
    }

    @Test
    void aCloneKeepsItsOwnDataThroughADeployAndExpires() throws Exception {
        deployWithData("");
        user.out("deployment clone shop pr");
        assertEquals("first\ncached\n", shell("pr-db", "cat /data/row; cat /data/cache"));
        shell("pr-db", "echo preview >/data/row; sync");
        assertFalse(user.with("deploy --name pr --dry-run", shop("old", ""))
                .ok()
                .out()
                .contains("restart"));
        user.with("deploy --name pr", shop("new", "")).ok();
        assertVersion("new", "pr-web");
        assertEquals("first\n", shell("db", "cat /data/row"));
        user.out("migrate pr-db --to node-1");

        user.out("deployment clone pr brief --ttl 1d");
        assertEquals("preview\n", shell("brief-db", "cat /data/row"));
        user.out("deployment rm --force brief");
        user.out("deployment clone pr@1 brief --ttl 8s");
        eventually("the clone has expired", () -> !state().all(Kind.CLONES).containsKey("brief"));
        assertEquals(Set.of("rows", "pr-rows"), state().volumes().keySet());
        assertEquals(Set.of("db", "web", "pr-db", "pr-web"), state().vms().keySet());
    }

    private ApiClient client(Cli cli) throws Exception {
        String token = Files.readString(Path.of(cli.environment().get("STARDUST_TOKEN_FILE")));
        return new ApiClient(user.at().address() + ":" + user.at().portBase(), token.strip());
    }

    @Test
    void vmsAndSnapshotsExpireButTheirCopiesDoNot() throws Exception {
        user.with("deploy", "{name: shop, vms: [{name: db, " + VM + "}]}").ok();
        ApiClient eve = client(tokenOf("eve"));
        user.out(RUN + "eve-a --ttl 1h " + JvmCluster.LINUX);
        user.await("/vms/eve-a", "ready", "true");
        String first = user.of("eve-a", "expires");
        assertTrue(user.out("inspect eve-a").contains(first), first);
        user.out("snapshot create eve-a --name eve-s --ttl 1h");
        user.out("clone eve-a --name eve-b --ttl 2h");
        user.out("clone eve-a --name kept");
        user.out("run -d --name resumed --from eve-s");
        user.out("snapshot restore eve-a eve-s");
        user.out("migrate eve-a");
        user.out("restart eve-a");
        assertEquals(first, user.of("eve-a", "expires"));
        assertTrue(user.get("/snapshots/eve-s").has("expires"));
        assertEquals(
                Set.of("vms/eve-a", "vms/eve-b", "snapshots/eve-s"),
                state().all(Kind.EXPIRIES).keySet());

        String renewed = eve.ask(Vms.TTL, new Vms.Ttl(3600), "eve-a").expires();
        assertTrue(Instant.parse(renewed).isAfter(Instant.parse(first)));
        assertFalse(user.out("events").contains("time to live"), "a renewal is no event");
        assertThrows(CliException.class, () -> eve.ask(Vms.TTL, new Vms.Ttl(1), "kept"));
        assertThrows(CliException.class, () -> eve.ask(Vms.TTL, new Vms.Ttl(-1), "eve-a"));
        String refusal = assertThrows(
                        CliException.class, () -> client(user.cli()).ask(Vms.TTL, new Vms.Ttl(1), "db"))
                .getMessage();
        assertTrue(refusal.contains("belongs to deployment shop"), refusal);
        user.type(RUN + "never --ttl 0s " + JvmCluster.LINUX).refused(125, "at least one second");

        assertNull(eve.ask(Vms.TTL, new Vms.Ttl(0), "eve-b").expires());
        eve.ask(Vms.TTL, new Vms.Ttl(1), "eve-a");
        eve.ask(Snapshots.TTL, new Vms.Ttl(1), "eve-s");
        user.await("/events", "", "the VM has expired");
        user.await("/events", "", "the snapshot has expired");
        user.settle();
        assertTrue(user.out("events").contains("set the time to live of VM eve-a"));
        assertEquals(Set.of("db", "eve-b", "kept", "resumed"), state().vms().keySet());
        // The other tests on this cluster leave snapshots.
        assertEquals(
                List.of("eve-a-1"),
                user.out("snapshot ls -q")
                        .lines()
                        .filter(name -> name.startsWith("eve-"))
                        .toList());
        assertEquals(Set.of(), state().all(Kind.EXPIRIES).keySet());
        user.out("snapshot rm eve-a-1");
    }

    /** The clone boots without the unsynced file that its health check reads, so it cannot finish before the signal. */
    @Test
    @Tag("soak")
    void anInterruptedCloneSaysThatItContinues() throws Exception {
        String file = shop("old", "")
                .replace("dependsOn: [db]", "dependsOn: {db: healthy}")
                .replace("volumes:", "health: {command: [cat, /ready], intervalS: 1, retries: 100}, volumes:");
        user.with("deploy -d", file).ok();
        user.await("/vms/db", "ready", "true");
        shell("db", "echo yes >/ready");
        eventually("web runs", () -> state().vms().containsKey("web"));
        user.await("/vms/web", "ready", "true");
        ProcessBuilder command =
                new ProcessBuilder(Cli.command(List.of(), "deployment", "clone", "shop", "pr", "--no-memory"));
        command.environment().putAll(Cli.of(cluster, user.at()).environment());
        Process clone = command.start();
        try {
            BufferedReader messages = clone.errorReader();
            assertNotNull(messages.readLine());
            clone.toHandle().destroy();
            List<String> rest = messages.lines().toList();
            assertTrue(rest.toString().contains("cloning continues in the background"), rest::toString);
        } finally {
            clone.destroyForcibly();
        }
        eventually("the clone exists", () -> state().vms().containsKey("pr-db"));
        user.await("/vms/pr-db", "ready", "true");
        shell("pr-db", "echo yes >/ready");
        eventually("the clone has finished", () -> state().all(Kind.RESTORES).isEmpty());
        assertEquals("running", user.of("pr-web", "state"));
    }

    @Test
    @Tag("soak")
    void theDependentsOfAnInterruptedJobWaitForIt() throws Exception {
        String file = "name: shop\nvms:\n"
                + "- {name: db, " + VM + "}\n"
                + "- {name: schema, " + VM + "job: true, command: [sh, -c, 'wait-for /go; rm /go'], dependsOn: [db]}\n"
                + "- {name: web, " + VM + "dependsOn: {schema: completed}}\n";
        finishJob("schema", () -> user.with("deploy", file));
        user.out("start schema");
        user.await("/vms/schema", "ready", "true");
        user.out("deployment snapshot shop --no-memory");

        Future<Cli.Answer> clone = inBackground(() -> user.type("deployment clone shop@1 pr"));
        awaitReady("pr-schema");
        user.out("stop pr-schema");
        Cli.Answer halted = clone.get();
        assertEquals(6, halted.code(), halted::toString);
        assertTrue(
                halted.err().contains("pr-web was restored, but not started, because it depends on pr-schema"),
                halted::toString);
        assertEquals("stopped", user.of("pr-web", "state"));
        user.out("deployment rm --force pr");

        // A paused VM is saved without its memory.
        shell("schema", "echo unsynced >/note");
        user.out("pause db");
        user.out("deployment clone shop booted");
        assertNotEquals(0, user.type("exec booted-schema cat /note").code(), "the job boots after its database");
        user.out("deployment rm --force booted");

        user.out("stop schema");
        finishJob("schema", () -> user.type("deployment restore shop shop@1 --forget"));
        assertEquals(List.of("0", "running"), List.of(user.of("schema", "exitCode"), user.of("web", "state")));
    }

    private void awaitReady(String vm) throws Exception {
        eventually(vm + " runs", () -> user.type("exec " + vm + " true").code() == 0);
    }

    /** Runs a command that starts a job, and lets the job complete. The job may exit before the 'exec' has responded. */
    private void finishJob(String vm, Callable<Cli.Answer> command) throws Exception {
        Future<Cli.Answer> result = inBackground(command);
        awaitReady(vm);
        Cli.of(cluster, user.at()).run("exec", vm, "sh", "-c", "echo yes >/go");
        result.get().ok();
    }

    @Test
    void aRefusalChangesNothing() throws Exception {
        deployWithData("");
        user.out("deployment snapshot shop");
        user.out("deployment quota small --vms 1");
        user.type("deployment clone shop@1 small").refused(6, "quota");
        user.type("deployment clone shop@1 shop").refused(4, "is taken");
        user.type("deployment clone shop@7 other").refused(3, "shop@7");
        user.type("deployment restore shop db-1").refused(2, "'db-1'");
        user.type("deployment schedule shop --every 0s").refused(2, "never");
        user.type("deployment snapshots other").refused(3, "other");
        user.out("stop db");
        user.out(RUN + "reader -v rows:/data app");
        user.type("deployment restore shop shop@1").refused(4, "volume rows", "VM reader");
        assertEquals("shop@1\n", user.out("deployment snapshots -q"));
        assertEquals(Set.of("db", "web", "reader"), state().vms().keySet());
        assertEquals("running", user.of("web", "state"));
    }

    @Test
    void nothingUnsavedIsLost() throws Exception {
        deployWithData("- {name: tool, " + VM + "volumes: [{name: scratch, path: /out, size: 16MiB}]}\n");
        user.out("deployment snapshot shop");
        user.with("deploy", shop("old", "")).ok();
        shell("tool", "echo unsaved >/out/note; sync");
        Matcher saved = Pattern.compile("VM tool is saved as (\\S+)")
                .matcher(user.type("deployment restore shop shop@1").ok().err());
        assertTrue(saved.find());
        user.out("snapshot restore tool " + saved.group(1) + " --forget");
        assertEquals("unsaved\n", shell("tool", "cat /out/note"));
        user.out("deployment clone shop@1 pr");
        user.out("deployment rm --force shop");
        user.type("deployment restore shop shop@1").refused(6, "saved first: rows", "--forget");
        user.type("deployment clone pr shop").refused(4, "still has snapshots");
    }

    @Test
    @Tag("soak")
    void aRestoreUndoesTheRenamingOfAServiceWithAVolume() throws Exception {
        deployWithData("");
        user.out("deployment snapshot shop");
        String renamed = shop("old", "").replace("db", "store");
        user.with("deploy --prune", renamed).ok();
        shell("store", "echo second >/data/row; sync");

        assertTrue(user.type("deployment restore shop shop@1").ok().err().contains("VM db is saved as"));
        assertEquals("first\n", shell("db", "cat /data/row"));
        user.with("deploy --prune", renamed).ok();
        assertEquals("first\n", shell("store", "cat /data/row"));
        user.out("deployment restore shop shop@2");
        assertEquals("second\n", shell("store", "cat /data/row"));
    }

    /** A new deployment gets new anonymous volumes, whose names differ from those in the snapshot. */
    @ParameterizedTest
    @ValueSource(strings = {"", " --no-memory"})
    @Tag("soak")
    void aRemovedDeploymentGetsItsAnonymousVolumesBack(String option) throws Exception {
        String file = "name: shop\nprefix: true\nx-anonymous-volumes: [cache]\nvms: [{name: db, " + VM
                + "volumes: [{name: cache, path: /data, size: 16MiB}]}]";
        user.with("deploy", file).ok();
        shell("shop-db", "echo first >/data/row; sync");
        user.out("deployment snapshot shop" + option);
        for (int round = 0; round < 2; round++) {
            user.out("deployment rm --force shop");
            if (round > 0) {
                user.with("deploy", file).ok();
                assertNotEquals(0, user.type("exec shop-db cat /data/row").code());
            }
            user.out("deployment restore shop shop@1");
            assertEquals("first\n", shell("shop-db", "cat /data/row"));
            assertFalse(user.with("deploy", file).ok().err().contains("restart"));
            assertEquals("first\n", shell("shop-db", "cat /data/row"));
        }
    }

    @Test
    @Tag("soak")
    void aSleepingVmSleepsAgain() throws Exception {
        deployWithData("");
        user.out("sleep db");
        user.out("deployment clone shop pr");
        assertEquals("sleeping", user.of("db", "state"));
        assertEquals("cached\n", shell("pr-db", "cat /data/cache"));
    }

    /** The pause must arrive within the barrier's time limit, which a busy machine may exceed. */
    @Tag("soak")
    @Test
    void aVmThatIsPausedDuringTheSnapshotDoesNotSleepAgain() throws Exception {
        deployWithData("");
        user.out("sleep db");
        Future<String> snapshot;
        try (Breakpoint breakpoint = cluster.breakAt("node-3", BaseExport.MOMENT)) {
            snapshot = inBackground(() -> user.out("deployment snapshot shop"));
            eventually("the web server is being captured", breakpoint::isReached);
            user.out("pause db");
        }
        snapshot.get();
        assertEquals("paused", user.of("db", "state"));
    }

    @Test
    @Tag("soak")
    void aJobThatStartsDuringASnapshotDoesNotFailIt() throws Exception {
        deployWithData("- {name: job, " + VM + on("node-1") + ", command: [sleep, '9999'], schedule: '@monthly'}\n");
        Future<String> snapshot;
        try (Breakpoint breakpoint = cluster.breakAt("node-3", BaseExport.AHEAD)) {
            snapshot = inBackground(() -> user.out("deployment snapshot shop"));
            eventually("the web server is being saved", breakpoint::isReached);
            user.out("start job");
        }
        assertEquals("shop@1\n", snapshot.get());
    }

    @Test
    void aTokenNeedsRightsToBothNames() throws Exception {
        user.with("deploy --name ann-shop", shop("old", "prefix: true\n")).ok();
        user.out("deployment snapshot ann-shop");
        Cli ann = tokenOf("ann");
        ann.run("deployment", "clone", "ann-shop@1", "bob-pr").refused(6, "bob-pr");
        tokenOf("bob").run("deployment", "clone", "ann-shop@1", "bob-pr").refused(6, "ann-shop");
        ann.run("deployment", "clone", "ann-shop@1", "ann-pr").ok();
        assertEquals("ann-pr\nann-shop\n", user.out("deployment ls -q"));
    }

    @Test
    @Tag("soak")
    void aBackupKeepsSnapshotsAndClones(@TempDir Path directory) throws Exception {
        deployWithData("");
        user.out("deployment clone shop pr");
        shell("db", "echo second >/data/row; sync");
        String url = S3Server.shared().url(UUID.randomUUID().toString());
        for (Member host : cluster.members()) {
            S3Server.authorize(host.data());
        }
        user.out("cluster backup --to " + url);
        try (JvmCluster fresh = new JvmCluster(directory)) {
            S3Server.authorize(fresh.add(1, LocalCluster.freePortBase(1)).data());
            fresh.form(Operator.LIMIT_MS);
            Operator there = fresh.operator();
            there.out("cluster restore --yes --from " + url);
            assertEquals(
                    "shop@1",
                    there.get("/deployments/pr").path("summary").path("cloneOf").asText());
            there.out("deployment restore shop shop@1 --forget");
            assertEquals("first\ncached\n", there.shell("db", "cat /data/row; cat /data/cache"));
        }
    }

    @Test
    @Tag("soak")
    void aRestoreFromABackupWaitsForAnInterruptedJobAndItsFileStillDeploys() throws Exception {
        String file = "name: shop\nprefix: true\nx-anonymous-volumes: [cache]\nvms:\n"
                + "- {name: schema, " + VM + "job: true, command: [sh, -c, 'wait-for /go; rm /go']}\n"
                + "- {name: web, " + VM
                + "dependsOn: {schema: completed}, volumes: [{name: cache, path: /data, size: 16MiB}]}\n";
        finishJob("shop-schema", () -> user.with("deploy", file));
        shell("shop-web", "echo first >/data/row; sync");
        user.out("start shop-schema");
        awaitReady("shop-schema");
        String url = S3Server.shared().url(UUID.randomUUID().toString());
        for (Member host : cluster.members()) {
            S3Server.authorize(host.data());
        }
        user.out("cluster backup --to " + url);
        user.out("deployment rm --force --volumes shop");

        for (String name : List.of("shop", "copy")) {
            String restore =
                    "cluster restore --yes --deployment shop --from " + url + (name.equals("shop") ? "" : " --as copy");
            finishJob(name + "-schema", () -> user.type(restore));
            assertEquals("0", user.of(name + "-schema", "exitCode"));
            finishJob(name + "-schema", () -> user.with("deploy --name " + name, file));
            assertEquals("first\n", shell(name + "-web", "cat /data/row"));
        }
    }

    @Test
    void scheduledSnapshotsKeepOnlyTheNewest() throws Exception {
        deployWithData("");
        user.out("deployment snapshot shop");
        user.out("deployment schedule shop --every 10s --keep 1");
        eventually(
                "the first scheduled snapshot is replaced",
                () -> state().all(Kind.DEPLOYMENT_SNAPSHOTS).keySet().equals(Set.of("shop@1", "shop@3")));
        user.out("deployment schedule shop --every never");
    }

    /** The leader is also the host of the database, which the next leader must start elsewhere. */
    @ParameterizedTest
    @EnumSource(names = {"RESETTING", "STARTING"})
    @Tag("soak")
    void theNextLeaderFinishesARestore(RestoreEntry.Phase phase) throws Exception {
        assertRestoreSurvives("node-2", phase);
    }

    @Tag("soak")
    @ParameterizedTest
    @EnumSource(names = {"RESETTING", "STARTING"})
    void aRestoreReplacesALostHost(RestoreEntry.Phase phase) throws Exception {
        assertRestoreSurvives("node-1", phase);
    }

    /** The restore cannot finish before the loss of node-2, because the web server does not start until then. */
    private void assertRestoreSurvives(String leader, RestoreEntry.Phase phase) throws Exception {
        deployWithData("");
        user.out("deployment snapshot shop");
        shell("db", "echo second >/data/row; sync");
        cluster.electLeader(leader);
        Future<Cli.Answer> restore;
        Breakpoint breakpoint = cluster.breakAt("node-3", Breakpoint.CREATE);
        try (breakpoint) {
            restore = inBackground(() -> user.type("deployment restore shop shop@1 --forget"));
            while (!restore.isDone()
                    && state().find(Kind.RESTORES, "shop")
                            .filter(stored -> stored.phase().compareTo(phase) >= 0)
                            .isEmpty()) {
                Thread.sleep(1);
            }
            cluster.loseHost("node-2");
        }
        restore.get().ok();
        eventually(
                "the database has left its host", () -> !user.of("db", "host").equals("node-2"));
        assertEquals("first\n", shell("db", "cat /data/row"));
        assertVersion("old", "web");
    }

    @Test
    @Tag("soak")
    void aRestoreIsRepeatedIfANodesRestartCostsAVmItsMemory() throws Exception {
        deployWithData("");
        user.out("deployment snapshot shop");
        cluster.electLeader("node-1");
        Future<Cli.Answer> restore;
        try (Breakpoint web = cluster.breakAt("node-3", Breakpoint.CREATE)) {
            restore = inBackground(() -> user.type("deployment restore shop shop@1 --forget"));
            eventually("the web server is starting", web::isReached);
            user.await("/vms/db", "state", "running");
            cluster.restartWithoutWorkers("node-2");
        }
        restore.get().ok();
        assertEquals("first\ncached\n", shell("db", "cat /data/row; cat /data/cache"));
    }

    /** The database's host is lost while the web server is at a step of its snapshot. */
    @Tag("soak")
    @ParameterizedTest
    @CsvSource({
        "node-2," + BaseExport.AHEAD,
        "node-2," + BaseExport.HOLD,
        "node-2," + BaseExport.MOMENT,
        "node-2," + BaseExport.DONE,
        "node-1," + BaseExport.AHEAD,
        "node-1," + BaseExport.HOLD,
        "node-1," + BaseExport.MOMENT,
        "node-1," + BaseExport.DONE
    })
    void aLostHostLeavesNothingPaused(String leader, String step) throws Exception {
        deployWithData("");
        user.awaitFailoverReady("db");
        cluster.electLeader(leader);
        Future<Cli.Answer> snapshot;
        try (Breakpoint breakpoint = cluster.breakAt("node-3", step)) {
            snapshot = inBackground(() -> user.type("deployment snapshot shop"));
            eventually("the web server is at " + step, breakpoint::isReached);
            cluster.loseHost("node-2");
        }
        Cli.Answer result = snapshot.get();
        assertEquals(result.out(), user.out("deployment snapshots -q"), result::toString);
        assertEquals("runs\n", shell("web", "echo runs"));
        eventually("the database has failed over", () -> !user.of("db", "host").equals("node-2"));
        assertEquals("first\n", shell("db", "cat /data/row"));

        String saved = result.code() == 0 ? result.out() : user.out("deployment snapshot shop");
        shell("db", "echo second >/data/row; sync");
        user.out("deployment restore shop " + saved.strip() + " --forget");
        assertEquals("first\n", shell("db", "cat /data/row"));
    }

    @Test
    void aRestoreAfterAMigrationSavesOnlyTheChangedMemory() throws Exception {
        user.out("run --name db --host node-2 -m 32MiB --args fill_mib=16");
        eventually(() -> assertTrue(user.out("logs db").contains("ready")));
        user.out("snapshot create db --name early");
        user.out("migrate db --to node-3");

        user.out("snapshot restore db early");

        long all = user.get("/snapshots/early").path("copiedBytes").asLong();
        long changed = user.get("/snapshots/db-1").path("copiedBytes").asLong();
        assertTrue(changed < all / 4, changed + " of " + all + " bytes were copied");
        user.out("run --name replaced --from db-1");
        user.out("clone db --name copy");
        for (String vm : List.of("replaced", "copy")) {
            eventually(
                    () -> assertTrue(user.out("logs " + vm).contains(" errors=0 "), "the guest verifies its memory"));
        }
    }
}
