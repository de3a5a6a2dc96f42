package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.chaos.jvm.JvmCluster;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Shrinks a cluster to one host, which must then have the images and VMs of the others. */
@Tag("soak")
@Timeout(600)
class HostRemovalTest {
    private static final int LIMIT_MS = 120_000;
    private static final String GUEST = "fill_mib=4 ws_mib=2 rate_mibs=1 disk_kibs=64 disk_ws_mib=1 hb_ms=250";

    private LocalCluster nodes;

    @Test
    void aVmSurvivesTheRemovalOfADeadHostAndOfItsOwn(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory)
            throws Exception {
        try (TestCluster cluster =
                TestCluster.start(new JvmCluster(directory).withProcesses("node-2", "node-3"), 3, 19)) {
            nodes = cluster.nodes();
            Operator operator = new Operator(nodes, nodes.member("node-1"));
            cluster.run("web", nodes.member("node-2"), 32, GUEST);
            awaitCopies(operator.at()); // A host that dies before its first replication pass needs --force.
            LocalCluster.killHost(nodes.member("node-3"));
            operator.await("/cluster", "alive", "2");
            operator.out("node rm node-3");
            operator.out("drain node-2 --watch");
            operator.at("node-2").out("node leave");
            eventually("node-2 has exited", () -> LocalCluster.nodeProcesses(nodes.member("node-2"))
                    .isEmpty());
            assertEquals("node-1\n", operator.out("node ls -q"));
            assertEquals("running", operator.of("web", "state"));
            cluster.run("new", operator.at(), 32, GUEST);
            eventually("the new guest has read its disk", () -> GuestLog.read(
                            operator.at().serialLog("new"))
                    .diskSha256()
                    .isPresent());
            assertEquals(
                    0,
                    GuestLog.read(operator.at().serialLog("web"))
                            .last()
                            .orElseThrow()
                            .errors());
        }
    }

    @Test
    @Tag("alone")
    void dataAndVmsSurviveDrainLeaveAndRemovalOfHosts(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory)
            throws Exception {
        try (TestCluster cluster = TestCluster.start(directory, 1, 19)) {
            nodes = cluster.nodes();
            Member first = cluster.members().get(0);
            cluster.run("web", first, 32, GUEST);
            cluster.run("idle", first, 32, GUEST);
            byte[] unread = new byte[8 << 20];
            new Random(1).nextBytes(unread);
            Cli cli = Cli.of(nodes, first);
            cli.run(
                            "image",
                            "import",
                            "--name",
                            "unread",
                            Files.write(directory.resolve("unread"), unread).toString())
                    .ok();
            drainAlone(cli);
            // Both numbers come from one response, since a guest that has just started may add a chunk at any time.
            String status = cli.run("cluster", "status").ok().out();
            assertTrue(
                    status.matches("(?s).*\nchunks +(\\d+) on this node.* \\1 chunks have only one copy\n.*"), status);

            int ports = LocalCluster.freePortBase(3);
            Member second = join("node-2", ports);
            Member third = join("node-3", ports + 10);
            Member last = join("node-4", ports + 20);
            LocalCluster.killNode(last); // From its second start on, Ratis treats the node as a listener.
            nodes.start(last);
            nodes.awaitState(last, "member", LIMIT_MS);
            cli = Cli.of(nodes, last);
            cli.run("migrate", "web").ok();
            Cli.of(nodes, first).run("node", "leave").refused(4, "VM idle");
            cli.run("node", "rm", "node-1").refused(4, "is alive");
            awaitCopies(last);
            assertEquals(0, singleCopies(last));

            LocalCluster.killHost(first);
            eventually(
                    "node-1 is no longer counted as alive",
                    () -> nodes.client(last).get("/cluster").path("alive").asInt() == 3);
            eventually("chunks that lost a copy on node-1 are counted as single copies", () -> singleCopies(last) > 0);
            cli.run("node", "rm", "node-1").refused(4, "VM idle", "--force");
            assertEquals(
                    "node-1\nlost: VM idle\n",
                    cli.run("node", "rm", "--force", "node-1").ok().out());
            assertEquals(6, nodes.start(first).waitFor());
            String told = Files.readString(first.data().resolve("node.log"));
            assertTrue(told.contains("was removed from its cluster") && !told.contains("waiting for a majority"), told);
            assertFalse(cli.run("node", "ls").ok().out().contains("listener"));

            for (Member leaving : List.of(second, third)) {
                cli.run("drain", leaving.name(), "--watch").ok();
                Cli.of(nodes, leaving).run("node", "leave").ok();
                eventually("the node of " + leaving.name() + " has exited", () -> LocalCluster.nodeProcesses(leaving)
                        .isEmpty());
            }
            eventually(() -> assertEquals(
                    "node-4", nodes.client(last).get("/cluster").path("leader").asText()));
            assertEquals(6, nodes.start(second).waitFor());
            cli.run("run", "--name", "new", "--memory", "32MiB", "--image", "unread", "--args", GUEST)
                    .ok();
            assertEquals("node-4\n", cli.run("node", "ls", "-q").ok().out());
            eventually(
                    "the new guest has read its disk",
                    () -> GuestLog.read(last.serialLog("new")).diskSha256().isPresent());
            assertEquals(
                    HexFormat.of()
                            .formatHex(MessageDigest.getInstance("SHA-256").digest(unread)),
                    GuestLog.read(last.serialLog("new")).diskSha256().orElseThrow());
            assertEquals("running", cluster.vm(last, "web").path("state").asText());
            assertEquals(
                    0, GuestLog.read(last.serialLog("web")).last().orElseThrow().errors());
        }
    }

    @Test
    @Tag("alone")
    void hostAddedAfterTheBackupSurvivesARestore(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory)
            throws Exception {
        try (TestCluster cluster = TestCluster.start(directory, 3, 19)) {
            nodes = cluster.nodes();
            Operator operator = new Operator(nodes, nodes.member("node-1"));
            Member third = nodes.member("node-3");
            String old = operator.at("node-3").get("/node").path("id").asText();
            operator.out("drain node-2 --deadline 1s");
            operator.out("cluster backup " + directory.resolve("backup"));
            operator.out("node ready node-2");
            LocalCluster.killHost(third);
            operator.await("/cluster", "alive", "2");
            operator.out("node rm --force node-3");
            LocalCluster.deleteTree(third.data());
            join(third);
            operator.await("/cluster", "alive", "3");
            cluster.run("web", third, 32, GUEST);

            String told = operator.out("cluster restore --yes " + directory.resolve("backup"));
            assertTrue(told.contains("will be marked dead: " + old + ";"), told);
            operator.await("/vms/web", "state", "running");
            operator.out("migrate web --to node-2");
            operator.out("migrate web --to node-3");
            operator.out("node rm " + old);
            assertEquals("node-1\nnode-2\nnode-3\n", operator.out("node ls -q"));
        }
    }

    private static void drainAlone(Cli cli) throws Exception {
        cli.run("node", "leave").refused(6, "last");
        Cli.Answer stuck = cli.run("drain", "node-1", "--watch");
        assertTrue(stuck.code() == 6 && stuck.err().contains("web stays: cannot place web"), stuck::toString);
        cli.run("volume", "create", "more").refused(6, "is drained");
        cli.run("run", "--name", "more").refused(6, "node ready node-1");
        assertTrue(cli.run("drain", "node-1", "--deadline", "1s", "--watch")
                .ok()
                .out()
                .contains("web rests"));
        cli.run("node", "ready", "node-1").ok();
        cli.run("start", "web").ok();
    }

    private Member join(String name, int ports) throws Exception {
        return join(nodes.add(name, "127.0.0.1", ports, command -> command));
    }

    private Member join(Member member) throws Exception {
        nodes.start(member);
        nodes.awaitState(member, "standby", LIMIT_MS);
        Cli.of(nodes, member)
                .run("cluster", "join", "127.0.0.1:" + nodes.members().get(0).portBase())
                .ok();
        return member;
    }

    private void awaitCopies(Member asked) {
        eventually(
                "all chunks are replicated",
                () -> nodes.client(asked).get("/cluster").required("copying").isEmpty());
    }

    private long singleCopies(Member asked) {
        return nodes.client(asked)
                .get("/cluster")
                .required("singleCopies")
                .path("chunks")
                .asLong();
    }
}
