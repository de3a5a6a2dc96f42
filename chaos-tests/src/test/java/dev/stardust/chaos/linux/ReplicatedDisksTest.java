package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Operator;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Combines {@code durability: replicated} with other features, and then kills the VM's host. */
@Tag("soak")
@Tag("linux-portable")
@Timeout(600)
@ExtendWith(SharedCluster.class)
class ReplicatedDisksTest {
    private static final String RUN = ThreeHosts.RUN + "--durability replicated --restart always --name ";

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static ThreeHosts hosts;
    private static Operator user;

    @BeforeAll
    static void start(ThreeHosts shared) throws Exception {
        hosts = shared;
        hosts.user().out("cluster set lease 7");
        user = hosts.user();
        user.out("drain node-1"); // The user's node is never killed, so it gets no VM.
    }

    @AfterEach
    void clear() throws Exception {
        hosts.startAll();
        hosts.user().removeEverything();
    }

    @AfterAll
    static void end() {
        if (hosts != null) {
            hosts.close();
        }
    }

    private static void run(String vm) throws Exception {
        user.out(RUN + vm + " busybox sleep 1000");
        hosts.awaitReady(vm);
    }

    private static void note(String vm, String text) throws Exception {
        hosts.awaitReady(vm);
        user.shell(vm, "echo " + text + " >>/notes; sync");
    }

    private static String notes(String vm) throws Exception {
        return user.shell(vm, "cat /notes 2>/dev/null | xargs").strip();
    }

    /** Kills the host of these VMs, and waits until they run on another one. */
    private static Member killHostOf(String... vms) {
        Member host = hosts.hostOf(vms[0]);
        for (String vm : vms) {
            assertEquals(host, hosts.hostOf(vm));
            user.awaitFailoverReady(vm);
        }
        LocalCluster.killHost(host);
        for (String vm : vms) {
            user.await("/vms/" + vm, "host", otherThan(host));
            hosts.awaitReady(vm);
        }
        return host;
    }

    private static String otherThan(Member host) {
        return host.name().equals("node-2") ? "node-3" : "node-2";
    }

    /** Starts a killed host, and waits until it has given up its copy of a VM. */
    private static void revive(Member host, String vm) throws IOException {
        hosts.startAll();
        eventually(host.name() + " has removed its copy of " + vm, () -> Files.notExists(host.vmDirectory(vm)));
    }

    private static void gather(String vm, String beside) throws Exception {
        hosts.awaitReady(vm);
        if (!hosts.hostOf(vm).equals(hosts.hostOf(beside))) {
            user.out("migrate " + vm + " --max-downtime 10000ms");
        }
    }

    @Test
    void aVmThatIsStoppedWhileItsFlushWaitsStartsAgain(@TempDir Path files) throws Exception {
        user.out("image import --name ones " + Files.writeString(files.resolve("ones"), "1".repeat(8 << 20)));
        // A file in place of its records keeps a standby from following, while the cluster keeps its majority.
        List<Path> records = Stream.of("node-1", "node-3")
                .map(host -> hosts.nodes().member(host).data().resolve("mirrors"))
                .toList();
        for (Path each : records) {
            Files.move(Files.createDirectories(each), each.resolveSibling("aside"));
            Files.createFile(each);
        }
        try {
            user.out("drain node-3");
            user.out(
                    "run -d --name busy --restart always -m 32MiB --disk ones --durability replicated --args disk_kibs=4096");
            user.await("/vms/busy", "", "waiting for its disk writes");
            user.out("stop busy");
        } finally {
            for (Path each : records) {
                Files.delete(each);
                Files.move(each.resolveSibling("aside"), each);
            }
        }
        user.out("node ready node-3");
        user.out("start busy");
        user.await("/vms/busy/explanation", "death", "Disk 0 is healthy");
        assertEquals("running", user.of("busy", "state"));
    }

    /** No step boots the VM, so all of them continue the same replica. */
    @Test
    void writesThatAreFlushedOnlyAfterAnOperationSurvive() throws Exception {
        run("live");
        user.out("device add live --disk 16MiB");
        Map<String, Callable<?>> steps = new LinkedHashMap<>();
        steps.put("migrated", () -> user.out("migrate live --max-downtime 10000ms"));
        steps.put("slept", () -> user.out("sleep live") + user.out("wake live"));
        steps.put("snapshot", () -> user.out("snapshot create live"));
        steps.put("restarted", () -> {
            Member host = hosts.hostOf("live");
            Operator.stopNode(host);
            hosts.startAll();
            return host;
        });
        steps.put("pruned", () -> user.out("prune"));
        steps.put("moved-asleep", () -> user.out("sleep live") + user.out("migrate live") + user.out("wake live"));
        steps.put("moved-paused", () -> user.out("pause live") + user.out("migrate live") + user.out("unpause live"));
        steps.put("grown", () -> user.out("update live --disk-size 16GiB"));
        int block = 0;
        for (Map.Entry<String, Callable<?>> step : steps.entrySet()) {
            // Closing a block device writes its cache to the disk, but sends no flush.
            user.shell("live", "echo " + step.getKey() + " | dd of=/dev/vdb bs=4096 seek=" + block++ + " 2>&1");
            step.getValue().call();
            note("live", step.getKey());
            user.shell("live", "dd if=/dev/null of=/dev/vdb conv=notrunc,fsync 2>&1");
        }
        String boot = user.of("live", "restarts");
        killHostOf("live");
        String all = String.join(" ", steps.keySet());
        assertEquals("0 " + all, boot + " " + notes("live"));
        assertEquals(all + "\n", user.shell("live", "head -c 65536 /dev/vdb | tr -d '\\000' | xargs"));
        assertEquals("33554432\n32768\n", user.shell("live", "cat /sys/block/vd[ab]/size"));
    }

    @Test
    void aRestoreAndAResetReplaceTheReplicas() throws Exception {
        run("back");
        note("back", "saved");
        user.out("snapshot create back --name saved");
        note("back", "discarded");
        user.out("snapshot restore back saved --forget");
        note("back", "restored");
        Member killed = killHostOf("back");
        assertEquals("saved restored", notes("back"));
        revive(killed, "back");
        user.out("reset back --forget");
        note("back", "reset");
        killHostOf("back");
        assertEquals("reset", notes("back"));
    }

    @Test
    void copiesOfAVmHaveTheirOwnReplicas() throws Exception {
        run("origin");
        note("origin", "shared");
        user.out("snapshot create origin --name shared");
        Path bundle = directory.resolve("origin.smolmachine");
        user.out("pack origin -o " + bundle);
        user.out("clone origin --name clone");
        user.out("run -d --restart always --name copy --from shared");
        user.out("run -d --restart always --durability replicated --name bundled " + bundle);
        List<String> vms = List.of("origin", "copy", "bundled");
        note("clone", "clone");
        assertEquals("shared clone", notes("clone"));
        user.out("rm --force clone");
        for (String vm : vms) {
            gather(vm, "origin");
            note(vm, vm);
        }
        killHostOf(vms.toArray(String[]::new));
        for (String vm : vms) {
            assertEquals("shared " + vm, notes(vm));
        }
    }

    private static void deploy(String durability) throws Exception {
        user.with(
                        "deploy",
                        "name: app\nvms: [{" + ThreeHosts.VM
                                + "name: web, restart: always, command: [sleep, '1000'], durability: " + durability
                                + "}]")
                .ok();
    }

    @Test
    void aDeployTurnsReplicationOnAndOff() throws Exception {
        deploy("local");
        note("web", "local");
        deploy("replicated");
        note("web", "replicated");
        Member killed = killHostOf("web");
        assertEquals("local replicated", notes("web"));
        revive(killed, "web");
        deploy("local");
        note("web", "again");
        assertEquals("local replicated again", notes("web"));
        assertTrue(user.of("web/explanation", "death").contains("durability: local"));
    }

    @Test
    void aNewVmDoesNotInheritTheReplicasOfItsName() throws Exception {
        run("reused");
        note("reused", "old");
        user.out("rm --force reused");
        user.out("prune");
        run("reused");
        killHostOf("reused");
        assertEquals("", notes("reused"));
    }

    @Test
    void restoringABackupFileKeepsTheNewerReplicas() throws Exception {
        run("backed");
        note("backed", "before");
        Path backup = directory.resolve("cluster.backup");
        user.out("cluster backup " + backup);
        note("backed", "after");
        user.out("cluster restore --yes " + backup);
        hosts.startAll();
        user.out("drain node-1");
        note("backed", "restored");
        killHostOf("backed");
        assertEquals("before after restored", notes("backed"));
        assertTrue(user.out("explain backed").contains("the replicas of its disks"));
    }
}
