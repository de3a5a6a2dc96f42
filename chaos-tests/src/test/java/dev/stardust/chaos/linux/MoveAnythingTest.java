package dev.stardust.chaos.linux;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Moves VMs in every state, containers and volumes. The containers give real file systems to compare. */
@Timeout(900)
class MoveAnythingTest {
    private static final int NUMBER = 2;
    private static final String CONTAINER = "run --runtime container -d --host node-2 --name ";

    private Operator user;

    private Cli cli() {
        return Cli.of(user.nodes(), user.at());
    }

    /** Fills a file in a container, and returns its checksum. */
    private String fill(String container, String file, int mib) throws Exception {
        return user.shell(
                container, "busybox head -c " + (mib << 20) + " /dev/urandom >" + file + "; busybox md5sum " + file);
    }

    private void assertSum(String container, String expected) throws Exception {
        user.await("/vms/" + container, "ready", "true");
        assertEquals(
                expected,
                user.shell(container, "busybox md5sum " + expected.strip().split(" +", -1)[1]));
    }

    private void assertAt(String vm, String host, String state) {
        assertEquals(host + " " + state, user.of(vm, "host") + " " + user.of(vm, "state"), vm);
    }

    private GuestLog log(String vm) {
        return GuestLog.read(user.nodes().member(user.of(vm, "host")).serialLog(vm));
    }

    private long beats(String vm) {
        return log(vm).last().map(GuestLog.Heartbeat::n).orElse(0L);
    }

    /** A guest that has rebooted would count from 0 again. */
    private void assertContinues(String vm, long beatsBefore) {
        assertTrue(beats(vm) >= beatsBefore, vm + " has kept its log");
        eventually(vm + " continues", () -> beats(vm) > beatsBefore + 2);
        List<GuestLog.Heartbeat> all = log(vm).heartbeats();
        assertEquals(
                all.size(), all.stream().map(GuestLog.Heartbeat::n).distinct().count(), vm + " has not rebooted");
        assertEquals(0, all.get(all.size() - 1).errors());
    }

    private String drainPlan() {
        try {
            return user.out("drain node-2 --dry-run");
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }

    private void startGuest(String vm) throws Exception {
        String args = "fill_mib=16 random_pct=100 rate_mibs=0 disk_read=0 hb_ms=200";
        cli().run("run", "--name", vm, "--memory", "128MiB", "--host", "node-2", "--args", args)
                .ok();
        eventually(vm + " runs", () -> beats(vm) > 0);
    }

    @Test
    void aHostWithEveryKindOfVmAndVolumeDrainsAndLeaves() throws Exception {
        try (ContainerHosts hosts = new ContainerHosts(NUMBER)) {
            user = hosts.add().add().start();
            user.out(CONTAINER + "seed -v unused:/unused -v shared:/shared -v copied:/copied:replicated box sleep 999");
            String unused = fill("seed", "/unused/a", 2);
            String shared = fill("seed", "/shared/a", 1);
            String copied = fill("seed", "/copied/a", 1);
            user.out("rm --force seed");
            user.out("volume create empty --host node-2");
            user.out(CONTAINER + "reader-1 -v shared:/shared:ro box sleep 999");
            user.out(CONTAINER + "reader-2 -v shared:/shared:ro box sleep 999");
            user.out(CONTAINER + "stopped -v copied:/copied:replicated box sleep 999");
            String own = fill("stopped", "/a", 2);
            user.out("stop -t 0 stopped");
            for (String vm : List.of("running", "paused", "sleeping")) {
                startGuest(vm);
            }
            user.out("pause paused");
            user.out("sleep sleeping");
            long pausedBeats = beats("paused");
            long sleepingBeats = beats("sleeping");

            user.type("volume move shared").refused(4, "attached to reader-1, reader-2");
            user.type("migrate reader-1 --post-copy").refused(6, "Omit --post-copy");
            String measured = "vm +running +live +node-1 +\\d\\d(\\.\\d)? MiB .*";
            eventually(
                    "node-2 has reported the memory in use",
                    () -> drainPlan().lines().anyMatch(shown -> shown.matches(measured)));
            String plan = drainPlan();
            for (String line : List.of(
                    measured,
                    "vm +stopped +offline +node-1 .* MiB .*",
                    "vm +reader-2 +restart +node-1 .*",
                    "volume +unused +offline +node-1 .*")) {
                assertTrue(plan.lines().anyMatch(shown -> shown.strip().matches(line)), line + " in\n" + plan);
            }
            assertAt("stopped", "node-2", "stopped");

            cli().runLong("drain", "node-2", "--watch").ok();
            Member source = user.nodes().member("node-2");
            // No third host can take over the standby copy of the replicated volume.
            eventually("node-2 has only a standby copy", () -> Stream.of("vms", "volumes")
                    .flatMap(directory ->
                            Stream.of(source.data().resolve(directory).toFile().list()))
                    .collect(Collectors.joining(" "))
                    .matches("\\.standby-\\w+"));
            Cli.of(user.nodes(), source).runLong("node", "leave").ok();

            assertAt("stopped", "node-1", "stopped");
            assertAt("paused", "node-1", "paused");
            assertEquals(pausedBeats, beats("paused"), "the paused guest has not run");
            user.await("/vms/sleeping", "state", "sleeping");
            user.out("unpause paused");
            user.out("wake sleeping");
            assertContinues("paused", pausedBeats);
            assertContinues("sleeping", sleepingBeats);
            assertContinues("running", beats("running"));
            user.out("start stopped");
            assertSum("stopped", own);
            assertSum("stopped", copied);
            assertSum("reader-1", shared);
            assertSum("reader-2", shared);
            user.out("run --runtime container -d --name user -v unused:/unused -v empty:/empty box sleep 999");
            assertSum("user", unused);
        }
    }

    @Test
    @Tag("soak")
    void anInterruptedMoveLeavesOneCompleteCopy() throws Exception {
        try (ContainerHosts hosts = new ContainerHosts(NUMBER)) {
            user = hosts.add().add().add().start();
            user.out(CONTAINER + "box -v data:/data box sleep 9999");
            String own = fill("box", "/a", 24);
            String data = fill("box", "/data/a", 24);

            String job = slowMove("box", "node-3");
            user.type("start box").refused(4, "moving to another host");
            user.type("snapshot create box").refused(6, "moving to node-3");
            user.type("volume resize data 20GiB").refused(4, "is being copied");
            user.out("migrate box --cancel");
            assertFails(job, "cancelled");
            assertSum("box", own);

            String stopped = slowMove("box", "node-3");
            user.out("stop box");
            assertFails(stopped, "cancelled");
            assertAt("box", "node-2", "stopped");

            for (String host : List.of("node-3", "node-2")) {
                String interrupted = slowMove("box", "node-3");
                Member node = user.nodes().member(host);
                LocalCluster.killNode(node);
                user.nodes().start(node);
                user.nodes().awaitState(node, "member", Operator.LIMIT_MS);
                assertFails(interrupted, "");
            }
            assertAt("box", "node-2", "stopped");
            assertTrue(user.out("migrate box --to node-3").contains("box is stopped on node-3: "));
            user.out("start box");
            assertTrue(user.out("migrate box --to node-2").matches("(?s).*box runs on node-2: .*, restarted\n"));
            assertSum("box", own);
            assertSum("box", data);
            user.out("rm --force box");
            assertTrue(user.out("volume move data --to node-3").startsWith("data is on node-3: "));
            user.out("run --runtime container -d --name again -v data:/data box sleep 999");
            assertAt("again", "node-3", "running");
            assertSum("again", data);

            startGuest("paused");
            user.out("pause paused");
            long beats = beats("paused");
            String live = slowMove("paused", "node-3");
            user.out("migrate paused --cancel");
            user.await(live, "state", "failed");
            assertAt("paused", "node-2", "paused");
            assertTrue(user.out("migrate paused --to node-3").contains("paused is paused on node-3: "));
            assertEquals(beats, beats("paused"));
            user.out("unpause paused");
            assertContinues("paused", beats);
            user.out("sleep paused");
            assertTrue(user.out("migrate paused --to node-2").contains("paused is sleeping on node-2: "));
            user.type("migrate paused --restart").refused(6, "it is sleeping");
            // Not to node-3, which has cached the VM's memory: that move would finish at once.
            String waking = slowMove("paused", "node-1");
            user.out("wake paused");
            user.await(waking, "state", "done");
            assertContinues("paused", beats("paused"));
            assertAt("paused", "node-1", "running");
            user.out("migrate paused --to node-2");
            assertTrue(user.out("migrate paused --restart").matches("(?s).*paused runs on node-[13]: .*, restarted\n"));
        }
    }

    @Test
    @Tag("soak")
    void aBrokenLinkOnlyBlocksAPostCopyMigration() throws Exception {
        try (ContainerHosts hosts = new ContainerHosts(NUMBER)) {
            user = hosts.add().add().start();
            String args = "fill_mib=4 ws_mib=24 rate_mibs=60 random_pct=100 disk_read=0 hb_ms=200";
            cli().run("run", "--name", "busy", "--memory", "64MiB", "--host", "node-2", "--args", args)
                    .ok();
            eventually("the guest has written its memory", () -> beats("busy") > 10);
            String job = "/jobs/"
                    + user.nodes()
                            .client(user.at())
                            .post("/vms/busy/migrate", Map.of("postCopy", true, "mibPerSecond", 2))
                            .path("job")
                            .asText();
            user.await("/vms/busy", "operation", "loading its memory from node-2");
            user.type("migrate busy --to node-2").refused(4, "already being migrated");
            user.type("migrate busy --cancel").refused(4, "too late to cancel", "needs its previous host");

            // The leases and the nodes' messages use TCP. Aeron gives a silent stream up after 10 s.
            String drop = "add table ip cut; add chain ip cut in { type filter hook input priority 0; };"
                    + " add rule ip cut in meta l4proto udp drop";
            External.run(10, user.at().wrap().apply(List.of("nft", drop)));
            user.await("/vms/busy", "reason", "waiting for memory pages from node-2");
            Thread.sleep(20_000);
            long beats = beats("busy");
            assertAt("busy", "node-1", "running");
            External.run(10, user.at().wrap().apply(List.of("nft", "delete table ip cut")));

            user.await(job, "state", "done");
            assertContinues("busy", beats);
            user.out("snapshot create busy");
        }
    }

    /** Starts a move at 1 MiB/s, waits until it has made progress, and returns the path of its job. */
    private String slowMove(String vm, String target) {
        String job = "/jobs/"
                + user.nodes()
                        .client(user.at())
                        .post("/vms/" + vm + "/migrate", Map.of("to", target, "mibPerSecond", 1))
                        .path("job")
                        .asText();
        eventually("the move has made progress", () -> {
            JsonNode status = user.get(job);
            assertEquals("running", status.path("state").asText(), status::toString);
            return status.at("/result/going/percent").asInt() > 0;
        });
        return job;
    }

    private void assertFails(String job, String cause) {
        user.await(job, "state", "failed");
        assertTrue(user.get(job).path("message").asText().contains(cause), user.get(job)::toString);
        Member target = user.nodes().member("node-3");
        eventually(
                "the target has no copy",
                () -> Files.notExists(target.vmDirectory("box"))
                        && Files.notExists(target.data().resolve("volumes/data")));
    }
}
