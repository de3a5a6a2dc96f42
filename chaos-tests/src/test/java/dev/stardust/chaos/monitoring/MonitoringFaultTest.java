package dev.stardust.chaos.monitoring;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import dev.stardust.chaos.Operator;
import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Checks that the metrics show damaged chunks, the death of a host, and a restart without a quorum. */
@Tag("soak")
@Timeout(600)
class MonitoringFaultTest {
    private static final String GUEST = "rate_mibs=0 disk_kibs=64 disk_ws_mib=1 hb_ms=250";

    @Test
    void faultsMoveTheMetrics(@TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory) throws Exception {
        try (TestCluster cluster = TestCluster.start(directory, 3, 19)) {
            Operator operator = new Operator(cluster.nodes(), cluster.members().get(0));
            String token = operator.out("cluster metrics-token").strip();
            List<Endpoint> nodes = cluster.members().stream()
                    .map(node -> new Endpoint(node.portBase(), token))
                    .toList();
            checkDeadHost(cluster, operator, nodes);
            checkDamagedChunks(cluster, nodes.get(1));
            checkRestartWithoutQuorum(cluster, nodes.get(0));
        }
    }

    private static void checkDeadHost(TestCluster cluster, Operator operator, List<Endpoint> nodes) throws Exception {
        Endpoint first = nodes.get(0);
        Member victim = cluster.members().get(2);
        cluster.api().post("/nodes/node-3/labels", Map.of("labels", Map.of("rack", "c")));
        operator.with(
                        "deploy",
                        "{name: kept, vms: [{name: kept, memory: 32MiB, restart: always, rebalance: false, placement: {prefer: {rack: c}}, args: rate_mibs=0}]}")
                .ok();
        cluster.run("pinned", victim, 32, GUEST);
        operator.awaitFailoverReady("kept");
        operator.out("cluster set collect-after 1");
        awaitAny(nodes, "store_gc_duration_seconds_count{outcome='success'}");

        Operator.signal("STOP", LocalCluster.nodeProcesses(victim));
        assertNotEquals(0, operator.type("snapshot create pinned").code());
        first.await("snapshot_duration_seconds_count{outcome='failure'}", 1);
        first.await("cluster_host_dead{host='node-3'}", 1);
        first.await("cluster_voters_alive", 2);
        first.await("cluster_vms{host_state='dead'}", 1);
        first.await("replication_progress_ratio", 0);
        List<Endpoint> survivors = nodes.subList(0, 2);
        awaitAny(survivors, "vm_failovers_total");
        awaitAny(survivors, "replication_single_copy_chunks");
        operator.out("deployment rm --force kept");
        awaitAny(survivors, "store_gc_duration_seconds_count{outcome='failure'}");

        Operator.signal("CONT", LocalCluster.nodeProcesses(victim));
        nodes.get(2).awaitAbove("lease_losses_total", 0);
        first.await("cluster_host_dead{host='node-3'}", Double.NaN);
        first.await("host_drained", 0);
        operator.out("node drain node-1");
        first.await("host_drained", 1);
    }

    private static void awaitAny(List<Endpoint> nodes, String series) {
        eventually(series + " is positive on a node", () -> nodes.stream().anyMatch(node -> node.value(series) > 0));
    }

    private static void checkDamagedChunks(TestCluster cluster, Endpoint second) throws IOException {
        Member host = cluster.members().get(1);
        second.await("store_damaged_chunks_total", 0);
        try (DirectoryStream<Path> segments =
                Files.newDirectoryStream(host.data().resolve("segments"), "*.seg")) {
            for (Path segment : segments) {
                try (RandomAccessFile file = new RandomAccessFile(segment.toFile(), "rw")) {
                    file.seek(file.length() / 2);
                    file.writeLong(0);
                }
            }
        }
        cluster.run("reader", host, 32, GUEST);
        second.awaitAbove("store_damaged_chunks_total", 0);
    }

    private static void checkRestartWithoutQuorum(TestCluster cluster, Endpoint first) throws IOException {
        double term = first.value("raft_term");
        cluster.members().forEach(LocalCluster::killHost);
        cluster.nodes().start(cluster.members().get(0));
        first.await("node_state{state='starting'}", 1);
        assertEquals(503, first.status("/readyz"));
        cluster.nodes().start(cluster.members().get(1));
        first.await("node_state{state='ready'}", 1);
        first.awaitAbove("raft_term", term);
    }
}
