package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.mirror.DirtyRegionFile;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Checks that replicated volumes and disks have their copies after each command and each fault. */
class JvmMirrorTest extends OnThreeHosts {
    private static final String MOUNT = " -v rows:/data " + JvmCluster.LINUX + " sleep 100000";

    private ClusterState clusterState() {
        return ClusterState.of(cluster.kvStore("node-1").now());
    }

    private MirrorEntry mirror() {
        return clusterState().all(Kind.MIRRORS).get("rows");
    }

    private String state() {
        return user.get("/volumes/rows").at("/copies/state").asText();
    }

    private void awaitState(String wanted) {
        user.await("/volumes/rows", "", "\"state\":\"" + wanted + "\"");
    }

    private Path copyOn(String host) {
        ClusterState state = clusterState();
        MirrorEntry.Copy copy = mirror().copyOn(state.hostNamed(host)).orElseThrow();
        boolean home = state.volumes().get("rows").host().equals(copy.host());
        return cluster.member(host).data().resolve("volumes").resolve(home ? "rows" : ".standby-" + copy.id());
    }

    /** Returns where the fake guest's files are in a copy's delta, or -1 if they lack the text. */
    private int find(String host, String text) {
        try (var delta = Files.newInputStream(copyOn(host).resolve("delta"))) {
            return new String(delta.readNBytes(1 << 16), StandardCharsets.ISO_8859_1).indexOf(text);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void damage(String host, String text, char with) throws IOException {
        try (RandomAccessFile delta =
                new RandomAccessFile(copyOn(host).resolve("delta").toFile(), "rw")) {
            delta.seek(find(host, text));
            delta.write(with);
        }
    }

    private void runOn(String host, String options) throws Exception {
        user.out("volume create rows --durability replicated --size 16MiB --host " + host);
        user.out(RUN + "db" + options + MOUNT);
        shell("db", "echo first >/data/rows; sync");
        awaitState("healthy");
    }

    private String rows() throws Exception {
        return shell("db", "cat /data/rows").strip().replace('\n', ' ');
    }

    @Test
    @Tag("soak")
    void everyCommandLeavesAVolumeWithAllItsCopies() throws Exception {
        runOn("node-2", "");
        user.out("volume snapshot rows --name first");
        List<String> commands = List.of(
                "restart db",
                "migrate db --to node-3",
                "snapshot create db",
                "snapshot create db --name saved;snapshot restore db saved --forget",
                "sleep db;wake db",
                "sleep db;migrate db --to node-1;wake db",
                "stop db;migrate db --to node-2;start db",
                "stop db;volume snapshot rows;start db",
                "stop db;volume resize rows 32MiB;start db",
                "stop db;run --rm --net none -m 128MiB -v rows:/data app true;start db",
                "stop db;run --rm --net none -m 128MiB -v rows:/data:ro app true;start db",
                "rm --force db;volume move rows --to node-3;" + RUN + "db" + MOUNT);
        String expected = "first";
        for (String line : commands) {
            for (String command : line.split(";", -1)) {
                user.out(command);
                awaitState("healthy");
            }
            assertEquals(expected, rows(), line);
            expected += " " + commands.indexOf(line);
            shell("db", "echo " + commands.indexOf(line) + " >>/data/rows; sync");
        }
        user.out("rm --force db");
        user.out("volume reset --forget rows rows@first");
        awaitState("healthy");
        user.out("cluster check");

        cluster.loseHost("node-3");

        eventually(() ->
                assertNotEquals("node-3", user.get("/volumes/rows").path("host").asText()));
        user.out("volume snapshot rows --name orphan");
        user.out(RUN + "db" + MOUNT);
        assertEquals("first", rows());
        assertEquals("degraded", state());
    }

    @Test
    @Tag("soak")
    void aVolumeGrowsOnTheCopiesThatItHasAndKeepsItsSizeInAFailover() throws Exception {
        runOn("node-2", "");
        List<MirrorEntry.Copy> copies = mirror().copies();

        user.out("volume snapshot rows");
        // The fake guest has no file system that could follow.
        user.type("volume resize rows 1TiB").refused(6, "volume rows has grown, but its file system has not");
        assertEquals(1L << 40, user.get("/volumes/rows").path("sizeBytes").asLong());
        shell("db", "echo second >>/data/rows; sync");
        awaitState("healthy");
        assertEquals(copies, mirror().copies());
        for (String host : List.of("node-1", "node-2", "node-3")) {
            assertEquals(1L << 40, sizeOn(host), host);
        }
        user.out("cluster check");

        user.out("rm --force db");
        user.out("volume resize rows 2TiB");
        cluster.loseHost("node-2");
        eventually(() ->
                assertNotEquals("node-2", user.get("/volumes/rows").path("host").asText()));
        user.out(RUN + "db" + MOUNT);
        shell("db", "echo third >>/data/rows; sync");
        assertEquals("first second third", rows());
        assertEquals(List.of(2L << 40, 2L << 40), List.of(sizeOn("node-1"), sizeOn("node-3")));
    }

    private long sizeOn(String host) throws IOException {
        return ExtentMap.open(copyOn(host).resolve("extents")).sizeBytes();
    }

    @Test
    void aMoveSwapsTheRolesOfCopiesAndWritesLeaveTheClusterStateAlone() throws Exception {
        runOn("node-2", "");
        List<String> ids = mirror().copies().stream().map(MirrorEntry.Copy::id).toList();

        user.out("migrate db --to node-3");
        shell("db", "echo moved >>/data/rows; sync");
        awaitState("healthy");

        assertEquals(ids, mirror().copies().stream().map(MirrorEntry.Copy::id).toList());
        MirrorEntry before = mirror();
        for (int i = 0; i < 5; i++) {
            shell("db", "echo row-" + i + " >>/data/rows; sync");
        }
        assertEquals(before, mirror());
        for (String host : List.of("node-1", "node-2", "node-3")) {
            assertNotEquals(-1, find(host, "row-4"), host);
        }
    }

    @Test
    void aStandbyThatReturnsCatchesUpAndALostOneIsReplaced() throws Exception {
        runOn("node-1", "");
        Path stale = copyOn("node-3");

        cluster.crashNode("node-3");
        shell("db", "echo second >>/data/rows; sync");

        assertEquals("degraded", state());
        assertEquals(-1, find("node-3", "second"));
        cluster.startNode("node-3");
        awaitState("healthy");
        assertEquals(stale, copyOn("node-3"));
        assertNotEquals(-1, find("node-3", "second"));

        FileTree.delete(stale);
        eventually(
                "node-3 has a new copy",
                () -> mirror().inSyncHosts().size() == 3 && !copyOn("node-3").equals(stale));
        assertNotEquals(-1, find("node-3", "second"));
    }

    @Test
    @Tag("soak")
    void aStaleCopyIsRepairedBeforeItsHostStartsTheVm() throws Exception {
        runOn("node-2", " --restart always");
        user.out("stop db");
        user.out("volume resize rows 64MiB");
        user.out("start db");
        user.awaitFailoverReady("db");
        user.out("drain node-1");
        cluster.stopNode("node-3");
        shell("db", "echo second >>/data/rows; sync");
        cluster.stopNode("node-2");
        cluster.startNode("node-3");
        cluster.startNode("node-2");
        // A node starts unfenced, and the VMs of an unfenced host must not fail over.
        eventually("node-2 is fenced", () -> clusterState()
                .find(Kind.FENCED, clusterState().hostNamed("node-2"))
                .orElse(false));

        cluster.loseHost("node-2");

        user.await("/vms/db", "host", "node-3");
        assertEquals("first second", rows());
        assertEquals(64 << 20, user.get("/volumes/rows").path("sizeBytes").asLong());
    }

    @Test
    void aFlushWaitsForASecondHostUnlessOneCopyIsAllowed() throws Exception {
        runOn("node-1", "");
        cluster.stopNode("node-3");
        shell("db", "sync");
        eventually("node-3 is out of sync", () -> mirror().inSyncHosts().size() == 2);
        // A file in place of its records keeps node-2 from following, while the cluster keeps its majority.
        Path records = cluster.member("node-2").data().resolve("mirrors");
        Path aside = Files.move(records, records.resolveSibling("aside"));
        Files.createFile(records);
        try {
            user.out("restart db");
            Future<String> flush = inBackground(() -> shell("db", "echo alone >>/data/rows; sync"));
            eventually("the primary has the write", () -> find("node-1", "alone") > 0);
            assertEquals(-1, find("node-2", "alone"));
            assertFalse(flush.isDone());

            user.out("volume update rows --min-copies 1");

            flush.get();
            assertEquals(1, mirror().inSyncHosts().size());
            user.type("node shutdown --timeout 2s")
                    .refused(ErrorCode.TIMEOUT.exitCode(), "the last good copy of volume rows");
            user.out("node ready node-1");
        } finally {
            Files.delete(records);
            Files.move(aside, records);
        }
        cluster.startNode("node-3");
        awaitState("healthy");
        assertNotEquals(-1, find("node-2", "alone"));
    }

    @Test
    void aCheckRepairsACopyOnlyIfMostCopiesAgree() throws Exception {
        runOn("node-2", "");
        user.out("stop db");
        eventually("the regions are clean", () -> List.of("node-1", "node-2", "node-3").stream()
                .allMatch(this::isClean));

        damage("node-3", "first", 'x');
        user.out("cluster check");
        assertNotEquals(-1, find("node-3", "first"));

        damage("node-3", "first", 'x');
        damage("node-1", "first", 'y');
        Cli.Answer check = user.type("cluster check");

        assertEquals(1, check.code());
        assertTrue(check.out().contains("volume rows: its copies differ in 1 of "), check.out());
        awaitState("degraded");
        assertTrue(find("node-1", "yirst") > 0 && find("node-2", "first") > 0 && find("node-3", "xirst") > 0);
        user.out("volume snapshot rows --name kept");
        user.out("volume reset --forget rows rows@kept");
        awaitState("healthy");
        user.out("cluster check");
    }

    private boolean isClean(String host) {
        try {
            return DirtyRegionFile.read(copyOn(host).resolve("delta.mirror"), 4).isEmpty();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Test
    void aVolumeBecomesReplicatedAndLocalAgain() throws Exception {
        user.out("volume create rows --size 16MiB --host node-2");
        user.out(RUN + "db" + MOUNT);
        shell("db", "echo first >/data/rows; sync");

        user.out("volume update rows --durability replicated");
        assertEquals("pending", state());
        user.out("stop db");
        awaitState("healthy");
        Path standby = copyOn("node-3");
        assertNotEquals(-1, find("node-3", "first"));

        user.out("volume update rows --min-copies 1");
        user.out("start db");
        user.type("volume update rows --durability local").refused(4, "Stop that VM first");
        user.settle();
        assertEquals(1, clusterState().volumes().get("rows").minCopies());
        user.out("stop db");
        user.out("volume update rows --durability local");
        assertEquals("single", state());
        eventually("the standby copy is deleted", () -> Files.notExists(standby));
        user.out("start db");
        shell("db", "echo second >>/data/rows; sync");
        assertEquals("first second", rows());
    }

    @Test
    @Tag("soak")
    void aVmFailsOverOnceItHasRestartedWithItsNewlyReplicatedVolume() throws Exception {
        user.out("volume create rows --size 16MiB --host node-2");
        user.out(RUN + "db --restart always" + MOUNT);
        shell("db", "echo first >/data/rows; sync");
        user.out("volume update rows --durability replicated");
        assertTrue(user.of("db/explanation", "death").startsWith("it does not fail over"));
        user.out("restart db");

        shell("db", "echo second >>/data/rows; sync");
        user.awaitFailoverReady("db");

        cluster.loseHost("node-2");
        eventually("db has failed over", () -> !user.of("db", "host").equals("node-2"));
        assertEquals("first second", rows());
    }

    @Test
    @Tag("soak")
    void aVmsOwnDiskFailsOverAndIsResetWithTheVm() throws Exception {
        user.with(
                        "deploy",
                        "name: app\nvms: [{" + VM + "name: db, restart: always, durability: replicated, " + on("node-2")
                                + "}]")
                .ok();
        shell("db", "echo first >>/notes; sync");
        user.out("migrate db --to node-3");
        shell("db", "echo moved >>/notes; sync");
        user.awaitFailoverReady("db");

        cluster.loseHost("node-3");

        user.await("/vms/db", "host", "node-2");
        assertEquals("first\nmoved\n", shell("db", "cat /notes"));
        assertTrue(user.of("db/explanation", "death").contains(". Disk 0 is degraded: "));
        user.out("reset db --forget");
        shell("db", "echo again >>/notes; sync");
        cluster.startNode("node-3");
        user.out("migrate db --to node-1");
        assertEquals("again\n", shell("db", "cat /notes"));
        user.out("deployment rm --force app");
        eventually("no host has a copy", () -> cluster.members().stream()
                .allMatch(host -> host.data().resolve("mirrors").toFile().list().length == 0));
    }

    @Test
    @Tag("soak")
    void aVmWhoseCopyIsLostRestartsWithTheDataOfAStandby() throws Exception {
        runOn("node-2", " --restart always");
        String lost = mirror().primary();

        cluster.stopNode("node-2");
        Files.delete(cluster.member("node-2").data().resolve("mirrors/" + lost + ".json"));
        cluster.startNode("node-2");

        user.await("/vms/db", "restarts", "1");
        user.await("/vms/db", "ready", "true");
        shell("db", "echo second >>/data/rows; sync");
        assertEquals("first second", rows());
        assertNotEquals(lost, mirror().primary());
    }

    @Test
    void aCopyWhoseSyncHasFailedUnreportedIsReplacedBeforeTheNextStart() throws Exception {
        runOn("node-2", "");
        user.out("stop db");
        String failed = mirror().primary();
        Files.createFile(CopyPaths.in(copyOn("node-2")).failure());

        user.out("start db");
        assertEquals("first", rows());
        awaitState("healthy");
        assertTrue(mirror().copy(failed).isEmpty());
        assertFalse(CopyPaths.in(copyOn("node-2")).hasFailed());
    }

    @Test
    @Tag("soak")
    void anEmptyVolumeSurvivesItsHost() throws Exception {
        user.out("volume create rows --durability replicated --size 16MiB --host node-2");
        awaitState("healthy");
        cluster.loseHost("node-2");
        eventually(() ->
                assertNotEquals("node-2", user.get("/volumes/rows").path("host").asText()));
        user.out(RUN + "db" + MOUNT);
        shell("db", "echo first >/data/rows; sync");
    }

    @Test
    void theSocketOfAKilledWorkerDoesNotPreventTheNextStart() throws Exception {
        runOn("node-2", "");
        Path socket =
                CopyPaths.in(copyOn("node-2")).socket(cluster.member("node-2").vmDirectory("db"));
        assertTrue(Files.exists(socket));
        user.out("stop db");
        eventually("the worker has closed the volume", () -> Files.notExists(socket));
        Files.createFile(socket);

        user.out("start db");
        shell("db", "echo second >>/data/rows; sync");
    }

    @Test
    @Tag("soak")
    void aNewVolumeDoesNotInheritTheCopyOfARemovedOne() throws Exception {
        runOn("node-2", "");
        user.out("rm --force db");
        Path record = cluster.member("node-2").data().resolve("mirrors/" + mirror().primary() + ".json");
        cluster.loseHost("node-2");
        eventually(() ->
                assertNotEquals("node-2", user.get("/volumes/rows").path("host").asText()));
        user.out("volume rm rows");

        cluster.startNode("node-2");
        eventually("node-2 has forgotten its copy", () -> Files.notExists(record));
        user.out("volume create rows --size 16MiB --host node-2");
        user.out(RUN + "db" + MOUNT);
        shell("db", "echo new >>/data/rows; sync");

        assertEquals("new", rows());
        assertEquals("single", state());
    }

    @Test
    void aNodeOf03CannotJoin() throws Exception {
        Map<String, String> older = Map.of("host", "older", "name", "older", "raft", "127.0.0.1:1");

        CliException refusal = assertThrows(
                CliException.class, () -> user.nodes().client(user.at()).post("/cluster/admit", older));

        assertTrue(refusal.getMessage().contains("runs Stardust 0.3 or older. Install"), refusal.getMessage());
    }
}
