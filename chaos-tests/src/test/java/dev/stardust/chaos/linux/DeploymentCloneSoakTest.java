package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.cluster.background.Background;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;

@Tag("soak")
@Tag("linux-portable")
@Timeout(3600)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class DeploymentCloneSoakTest {

    private static final String FILES =
            """
            name: files
            network: files
            prefix: true
            vms:
            - name: writer
              count: 2
              image: busybox
              volumes: [{name: notes, path: /notes, shared: true, size: 32MiB}]
              command: [sleep, infinity]
            - name: box
              runtime: container
              image: box
              volumes: [{name: pages, path: /pages, size: 16MiB}]
              command: [busybox, nc, -ll, -p, "80", -e, busybox, cat, /pages/index]
            """;

    private static final String DATABASE =
            """
            name: db
            network: db
            prefix: true
            vms:
            - name: a
              image: sqlite
              volumes: [{name: state, path: /data, shared: true}, {name: state, path: /readonly, shared: true, readOnly: true}]
              command: [/bin/sleep, "9999"]
            - {name: b, image: sqlite, volumes: [{name: state, path: /data, shared: true}], command: [/bin/sleep, "9999"]}
            """;

    private NetworkHosts hosts;
    private Operator user;

    @BeforeAll
    void startHosts() throws Exception {
        hosts = new NetworkHosts(5);
        user = hosts.start();
        SmallKernel.buildBusybox(Cli.of(user.nodes(), user.at()));
    }

    @AfterEach
    void removeDeployments() throws Exception {
        for (String list : List.of("deployment ls -q", "deployment snapshots -q")) {
            for (String name : user.out(list).lines().toList()) {
                user.out("deployment rm --force " + name);
            }
        }
        for (String volume : user.out("volume ls -q").lines().toList()) {
            user.out("volume rm " + volume);
        }
    }

    @AfterAll
    void stopHosts() throws Exception {
        hosts.close();
    }

    private Bank deployBank() throws Exception {
        user.with("deploy", Bank.FILE).ok();
        Bank bank = new Bank(user, "bank");
        bank.audit();
        return bank;
    }

    @Test
    void anIdleCloneSleepsUntilARequest() throws Exception {
        deployBank();
        user.shell("bank-a", "echo original >/data/owner");
        user.out("deployment clone bank idle --idle-timeout 10s --port 8080=8081");
        List<String> idle = List.of("idle-a", "idle-b", "idle-c");
        eventually("the clone sleeps", () -> idle.stream()
                .allMatch(vm -> user.of(vm, "state").equals("sleeping")));
        assertEquals("original\n", hosts.on("node-3", "timeout 50 busybox nc 127.0.0.1 8081 </dev/null"));
        idle.forEach(vm -> user.await("/vms/" + vm, "state", "running"));
    }

    /** The delays spread the deaths over the steps. */
    @Test
    void theDeathOfANodeLeavesNothingPausedAndNoRestoreUnfinished() throws Exception {
        Bank bank = deployBank();
        user.out("deployment snapshot bank");
        for (int delayMs : List.of(300, 1_200, 2_500)) {
            for (String command : List.of("deployment snapshot bank", "deployment restore bank bank@1 --forget")) {
                Member leader =
                        user.nodes().member(user.get("/cluster").path("leader").asText());
                Operator other = user.at(leader.name().equals("node-1") ? "node-2" : "node-1");
                FutureTask<Cli.Answer> running = new FutureTask<>(() -> other.type(command));
                Background.shared().run("command", running);
                Thread.sleep(delayMs);
                LocalCluster.killNode(leader);
                user.startNode(leader);
                System.out.println(
                        command + ", " + delayMs + " ms: " + running.get().err().strip());
                eventually(
                        "no restore is unfinished",
                        () -> !user.get("/deployments").toString().contains("restoring"));
                bank.audit();
            }
        }
    }

    @Test
    void oneVmAtATimeUsesAWalDatabaseThroughMovesAndFailures() throws Exception {
        Sqlite a = deployDatabase();
        Sqlite b = Sqlite.connect(user, "db-b", "/data/db");
        b.assertRefused("VM db-a");

        user.out("migrate db-a");
        b.assertRefused("VM db-a");
        a.insertAndCheck(2);
        Sqlite secondProcess = Sqlite.connect(user, "db-a", "/readonly/db");
        secondProcess.assertRows(2);
        a.insertAndCheck(3);
        secondProcess.assertRows(3);
        secondProcess.disconnect();

        user.out("kill db-state-nfs");
        user.out("start db-state-nfs");
        b.assertRefused("VM db-a");
        a.insertAndCheck(4);

        // The paused VM misses its lease, and must not commit to a database that another VM has taken over.
        user.out("pause db-a");
        b.awaitRows(4);
        b.insertAndCheck(5);
        user.out("unpause db-a");
        assertTrue(a.run("insert into t values(0);").contains("disk I/O error"));
        a.disconnect();
        b.insertAndCheck(6);
        a = Sqlite.connect(user, "db-a", "/data/db");
        a.assertRefused("VM db-b");

        user.out("kill db-b");
        a.awaitRows(6);
        a.insertAndCheck(7);
    }

    @Test
    void aWalDatabaseKeepsItsVmInSnapshotsAndSleepingClones() throws Exception {
        Sqlite a = deployDatabase();
        Sqlite b = Sqlite.connect(user, "db-b", "/data/db");
        String snapshot = user.out("deployment snapshot db").strip();
        a.insertAndCheck(2);
        user.out("deployment restore db " + snapshot + " --forget");
        b.assertRefused("VM db-a");
        a.insertAndCheck(2);

        user.out("deployment clone db pr --idle-timeout 10s");
        for (String vm : List.of("pr-a", "pr-b", "pr-state-nfs")) {
            user.await("/vms/" + vm, "state", "sleeping");
        }
        b.inClone("pr-b").assertRefused("another VM");
        a.inClone("pr-a").insertAndCheck(3);
        a.assertRows(2);
    }

    private Sqlite deployDatabase() throws Exception {
        Sqlite.loadImage(user);
        user.with("deploy", DATABASE).ok();
        Sqlite holder = Sqlite.connect(user, "db-a", "/data/db");
        assertEquals("wal\n", holder.run("pragma journal_mode=wal; create table t(a);"));
        holder.insertAndCheck(1);
        return holder;
    }

    @Test
    void aCloneHasItsOwnSharedVolumeAndContainer() throws Exception {
        user.with("deploy", FILES).ok();
        user.shell("files-box", "echo original >/pages/index");
        user.shell("files-writer-1", "echo before >/notes/log; echo memory >/dev/shm/kept");
        user.out("deployment clone files pr");
        user.shell("pr-box", "echo clone >>/pages/index");
        assertEquals(
                "memory\noriginal\nclone\n",
                user.shell("pr-writer-1", "echo clone >>/notes/log; cat /dev/shm/kept; nc box 80 </dev/null"));
        assertEquals("before\nclone\n", user.shell("pr-writer-2", "cat /notes/log"));
        assertEquals(
                "before\noriginal\n",
                user.shell("files-writer-2", "cat /notes/log; echo lost >>/notes/log; nc box 80 </dev/null"));
        user.out("deployment restore files files@1");
        assertEquals("before\noriginal\n", user.shell("files-writer-1", "cat /notes/log; nc box 80 </dev/null"));
    }
}
