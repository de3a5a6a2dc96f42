package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.check.GuestWatch;
import dev.stardust.chaos.check.RunningVcpu;
import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Kills one worker of a host while another keeps running. */
@Tag("soak")
class WorkerKillTest {
    private static final String GUEST = "fill_mib=8 ws_mib=4 rate_mibs=8 disk_kibs=128 disk_ws_mib=1 hb_ms=250";

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    static Path directory;

    private static TestCluster cluster;
    private static Member host;

    @BeforeAll
    static void startCluster() throws IOException {
        cluster = TestCluster.start(directory, 1, 7);
        host = cluster.members().get(0);
    }

    @AfterAll
    static void endCluster() {
        if (cluster != null) {
            cluster.close();
        }
    }

    @Test
    void killedWorkerFailsOnlyItsOwnVmsAndShowsTheReason() throws IOException {
        deploy(
                """
                name: apart
                vms:
                  - name: shared
                    count: 2
                    memory: 64MiB
                    disks: [{image: small}]
                    args: %s
                  - name: strict
                    memory: 64MiB
                    isolation: strict
                    disks: [{image: small}]
                    args: %s
                """
                        .formatted(GUEST, GUEST));
        int strictWorker = cluster.vm(host, "strict").path("workerPid").asInt();
        Set<Integer> otherWorkers = new HashSet<>();
        for (String vm : List.of("shared-1", "shared-2")) {
            otherWorkers.add(cluster.vm(host, vm).path("workerPid").asInt());
        }
        assertEquals(1, otherWorkers.size(), "VMs share a worker, on KVM as on QEMU");
        assertFalse(otherWorkers.contains(strictWorker), "a strict VM has a worker of its own");
        try (GuestWatch strict = new GuestWatch(cluster.nodes(), "strict")) {
            eventually("VM strict sends heartbeats", () -> strict.lastHeartbeat() > 2);
            otherWorkers.forEach(
                    pid -> assertTrue(ProcessHandle.of(pid).orElseThrow().destroyForcibly()));
            for (String vm : List.of("shared-1", "shared-2")) {
                eventually(vm + " has failed", () -> state(vm).equals("failed"));
                JsonNode shown = cluster.vm(host, vm);
                assertTrue(shown.path("reason").asText().contains("worker"), shown::toString);
                assertEquals(List.of(), RunningVcpu.of(cluster.nodes(), vm));
            }
            long beat = strict.lastHeartbeat();
            eventually("VM strict sends more heartbeats", () -> strict.lastHeartbeat() > beat + 4);
            assertEquals("running", state("strict"));
            assertEquals(List.of(), strict.wrong());
        }
        // A failed VM can be started again with the data that it had written.
        cluster.api().post("/vms/shared-1/start", java.util.Map.of());
        assertEquals("running", state("shared-1"));
        SocketChannel.open(UnixDomainSocketAddress.of(host.serialLog("shared-1").resolveSibling("console.sock")))
                .close();
        for (String vm : List.of("shared-1", "shared-2", "strict")) {
            cluster.api().delete("/vms/" + vm + "?force=true");
        }
    }

    private static String state(String vm) {
        return cluster.vm(host, vm).path("state").asText();
    }

    private static void deploy(String yaml) {
        JsonNode job =
                cluster.api().postText("/deployments", yaml, java.util.Map.of("Content-Type", "application/yaml"));
        Jobs.await(cluster.api(), job, "deploy", state -> {});
    }
}
