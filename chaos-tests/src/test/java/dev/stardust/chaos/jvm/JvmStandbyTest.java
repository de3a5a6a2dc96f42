package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import java.util.List;
import java.util.concurrent.Future;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks moves, drains and failovers when a host has no copy of a volume. The VM is on node-2, and its standbys on node-3 and node-4. */
@Tag("soak")
class JvmStandbyTest extends OnThreeHosts {
    private static final String MOUNT = " -v rows:/data " + JvmCluster.LINUX + " sleep 100000";
    private static final int DATA_MIB = 24;

    @Override
    int hosts() {
        return 4;
    }

    @BeforeEach
    void runAwayFromNode1() throws Exception {
        user.out("cluster set reserve off");
        user.out("drain node-1");
        user.out("volume create rows --durability replicated --size 64MiB --host node-2");
        user.out(RUN + "db --restart always" + MOUNT);
        shell("db", "echo first >/data/rows; sync");
        awaitCopiesOn("node-2", "node-3", "node-4");
        user.out("node ready node-1");
    }

    private List<String> copies() {
        ClusterState state = ClusterState.of(cluster.kvStore("node-1").now());
        return state.all(Kind.MIRRORS).get("rows").copies().stream()
                .map(copy -> state.hostName(copy.host()) + (copy.inSync() ? "" : " behind"))
                .sorted()
                .toList();
    }

    private void awaitCopiesOn(String... hosts) {
        eventually("the copies are on " + List.of(hosts), () -> copies().equals(List.of(hosts)));
    }

    private void writeBulk(boolean keepsRunning) throws Exception {
        shell("db", "dd if=/dev/urandom of=/data/bulk bs=1M count=" + DATA_MIB + "; sync");
        if (!keepsRunning) {
            user.out("stop db");
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aMoveFillsItsCopyWithinItsLimitAndReportsThat(boolean live) throws Exception {
        writeBulk(live);
        Future<Cli.Answer> slow = inBackground(() -> user.type("migrate db --to node-1 --bandwidth 1"));
        eventually("the move shows its progress", () -> {
            int percent =
                    user.get("/overview").at("/moves/0/progress/going/percent").asInt();
            return slow.isDone() || (percent > 0 && percent < 50);
        });
        if (live) {
            shell("db", "sync");
        }
        assertTrue(copies().contains("node-1 behind"), copies().toString());
        user.out("migrate db --cancel");
        assertNotEquals(0, slow.get().code());
        awaitCopiesOn("node-2", "node-3", "node-4");

        // The target may have kept what the cancelled move sent.
        if (!live) {
            user.out("start db");
        }
        writeBulk(live);
        String report = user.out("migrate db --to node-1");
        Matcher sent = Pattern.compile("([0-9]+)[.0-9]* MiB").matcher(report);
        assertTrue(sent.find() && Integer.parseInt(sent.group(1)) >= DATA_MIB / 2, report);
        eventually("two standbys are left", () -> copies().size() == 3);
        if (!live) {
            user.out("start db");
        }
        assertEquals("first\n", shell("db", "cat /data/rows"));
    }

    @Test
    void hostsThatFailWithinTheirLeasesNeitherBlockFlushesNorGetVmsFromANewLeader() throws Exception {
        cluster.electLeader("node-1");
        cluster.crashNode("node-3");
        cluster.crashNode("node-4");
        cluster.electLeader("node-2");
        Future<Cli.Answer> placed = inBackground(() -> user.type(RUN + "web --host node-3 app sleep 100000"));

        shell("db", "echo second >>/data/rows; sync");

        assertTrue(copies().contains("node-1"), copies().toString());
        user.await("/events", "", "its flushes wait for its copy on node-");
        assertEquals("degraded", user.get("/volumes/rows").at("/copies/state").asText());
        assertTrue(
                placed.get().err().contains("node-3 has not reported since"),
                placed.get().err());
        cluster.startNode("node-3");
        cluster.startNode("node-4");
        user.settle();
        user.out(RUN + "web --host node-3 app sleep 100000");
    }

    @Test
    void aDrainMovesAStandbyAndAMigrationPrefersIt() throws Exception {
        user.out("drain node-3 --watch");
        assertEquals(List.of("node-1", "node-2", "node-4"), copies());
        user.out("node ready node-3");

        user.out(RUN + "load --host node-1 " + JvmCluster.LINUX + " sleep 100000");
        user.out(RUN + "more --host node-4 " + JvmCluster.LINUX + " sleep 100000");
        user.out("migrate db");
        assertNotEquals("node-3", user.of("db", "host"));
        assertEquals(List.of("node-1", "node-2", "node-4"), copies());
    }

    @Test
    void aVmWhoseStandbysCannotRunItNeedsOtherCapacityAndFailsOverAfterACopy() throws Exception {
        String file = "name: app\nvms: [{" + VM + "name: picky, restart: always, placement: {require: {ssd: 'yes'}},"
                + " volumes: [{name: rows, path: /data}]}]";
        user.out("rm --force db");
        user.out("node label node-2 ssd=yes");
        user.out("cluster set reserve host");
        user.with("deploy", file).refused(6, "the loss of host node-2");

        user.out("node label node-1 ssd=yes");
        user.with("deploy", file).ok();
        shell("picky", "echo second >>/data/rows; sync");
        user.awaitFailoverReady("picky");
        assertEquals(List.of("node-2", "node-3", "node-4"), copies());
        cluster.loseHost("node-2");
        user.await("/vms/picky", "host", "node-1");
        assertEquals("first\nsecond\n", shell("picky", "cat /data/rows"));
    }
}
