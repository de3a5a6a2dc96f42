package dev.stardust.chaos.monitoring;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.vm.state.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Follows two nodes with TLS from standby to the loss of their quorum, while Prometheus scrapes them. */
@Timeout(600)
class MonitoringTest {
    /** These exist only while a host is down, for a disk with a file system, or for a job. Other tests cause that. */
    private static final List<String> CONDITIONAL = List.of(
            "stardust_cluster_host_dead",
            "stardust_ingress_certificate_problem",
            "stardust_ingress_certificate_remaining_seconds",
            "stardust_ingress_host_problem",
            "stardust_cluster_host_blocks_collection",
            "stardust_file_system_size_bytes",
            "stardust_file_system_used_ratio",
            "stardust_ingress_requests_total",
            "stardust_ingress_errors_total",
            "stardust_ingress_request_duration_seconds",
            "stardust_job_failed",
            "stardust_job_overdue",
            "stardust_job_last_success_timestamp_seconds");

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    Path directory;

    private Operator operator;
    private Endpoint anonymous;
    private Endpoint first;
    private Endpoint second;

    @Test
    void metricsFollowTheClusterAndFeedTheDashboard() throws Exception {
        try (LocalCluster nodes = new LocalCluster(directory)) {
            startNodes(nodes);
            checkStandby();
            checkAccess();
            formCluster(nodes);
            try (Prometheus prometheus = new Prometheus(nodes, first.token())) {
                prometheus.awaitData("sum(up) == 2");
                checkStore();
                checkVmAndSnapshots();
                checkMigrations();
                checkDeployment();
                checkExposition();
                repeatRequest(nodes, prometheus);
                checkQueries(prometheus);
                checkLostQuorum(nodes);
                prometheus.awaitData("ALERTS{alertname='StardustNoQuorum'}");
                prometheus.awaitData("ALERTS{alertname='StardustMigrationFailed',alertstate='firing'}");
            }
        }
    }

    private void startNodes(LocalCluster nodes) throws Exception {
        int ports = LocalCluster.freePortBase(2);
        for (Member node : List.of(nodes.add(1, ports), nodes.add(2, ports))) {
            nodes.start(node);
            nodes.awaitState(node, "standby", Operator.LIMIT_MS);
        }
        operator = new Operator(nodes, nodes.member("node-1"));
        String token = operator.out("cluster metrics-token").strip();
        first = new Endpoint(nodes.member("node-1").portBase(), token);
        second = new Endpoint(nodes.member("node-2").portBase(), token);
        anonymous = new Endpoint(first.port(), null);
    }

    private void checkStandby() {
        assertNotReady("standby");
        first.await("node_info{host='node-1'}", 1);
        first.awaitAbove("host_disk_free_bytes", 0);
        first.await("migration_duration_seconds_count{outcome='failure'}", 0);
    }

    private void assertNotReady(String state) {
        first.await("node_state{state='" + state + "'}", 1);
        assertEquals("ok\n", anonymous.get("/healthz"));
        assertEquals(503, anonymous.status("/readyz"));
        assertEquals(503, anonymous.send("HEAD", "/readyz").statusCode());
        assertTrue(anonymous.send("GET", "/readyz").body().startsWith(state + ": "));
    }

    private void checkAccess() throws IOException {
        Endpoint admin = new Endpoint(
                first.port(), Files.readString(operator.nodes().tokenFile()).strip());
        assertEquals(200, admin.status("/metrics"));
        assertEquals(401, anonymous.status("/metrics"));
        assertEquals(401, new Endpoint(first.port(), "wrong").status("/metrics"));
        assertEquals(401, first.status("/v1/vms/unbounded"), "the metrics token must not open the API");
        assertEquals(404, admin.status("/v1/unbounded"));
        assertEquals(404, admin.status("/v1/jobs/unbounded-1"));
        assertEquals(404, admin.status("/v1/jobs/unbounded-2"));
        first.await("api_requests_total{route='other',status='401'}", 1);
        first.await("api_requests_total{route='other',status='404'}", 1);
        first.await("api_requests_total{route='GET /v1/jobs/{job}',status='404'}", 2);
        first.awaitAbove("api_request_duration_seconds_sum{route='GET /v1/jobs/{job}'}", 0);
        assertFalse(first.get("/metrics").contains("unbounded"));
    }

    private void formCluster(LocalCluster nodes) throws Exception {
        nodes.client(operator.at()).post("/cluster/init?secure=true", Map.of());
        first.await("raft_is_leader", 1);
        first.await("cluster_hosts{state='alive'}", 1);
        operator.at("node-2")
                .out("cluster join 127.0.0.1:" + first.port() + " --token "
                        + operator.out("cluster token").strip());
        first.await("cluster_hosts{state='alive'}", 2);
        first.await("raft_voters", 2);
        first.awaitAbove("raft_applied_index", first.value("raft_applied_index"));
        first.awaitAbove("lease_renewals_total", 0);
        first.awaitAbove("lease_remaining_seconds", 0);
        assertEquals("ok\n", anonymous.get("/readyz"));
    }

    private void checkStore() throws Exception {
        first.await("store_chunks", 0);
        byte[] content = new byte[1 << 20];
        new Random(1).nextBytes(content);
        Path image = Files.write(directory.resolve("small.raw"), content);
        operator.nodes().client(operator.at()).post("/images", Map.of("name", "small", "path", image.toString()));
        first.await("api_job_duration_seconds_count{outcome='success'}", 1);
        second.awaitAbove("store_stored_bytes", content.length - 1);
        first.await("replication_progress_ratio", 1);
        first.await("replication_single_copy_chunks", 0);
    }

    private void checkVmAndSnapshots() throws Exception {
        first.await("host_memory_reserved_bytes", 0);
        Cli.of(operator.nodes(), operator.at())
                .run(
                        "run",
                        "--name=watched",
                        "--host=node-1",
                        "--memory=32MiB",
                        "--args=fill_mib=8 ws_mib=1 random_pct=100 rate_mibs=0")
                .ok();
        eventually(
                "the guest has filled its memory",
                () -> GuestLog.read(operator.at().serialLog("watched")).last().isPresent());
        first.await("vms{state='running'}", 1);
        second.await("vms{state='running'}", 0);
        first.awaitAbove("host_memory_reserved_bytes", 32 << 20);
        operator.out("snapshot create watched");
        first.await("snapshot_duration_seconds_count{outcome='success'}", 1);
        second.await("cluster_snapshots", 1);
    }

    private void checkMigrations() throws Exception {
        assertNotEquals(
                0,
                operator.type("migrate watched --to node-2 --bandwidth 1MiB/s --timeout 1s")
                        .code());
        first.await("migration_duration_seconds_count{outcome='failure'}", 1);
        first.await("api_job_duration_seconds_count{outcome='failure'}", 1);
        operator.out("migrate watched --to node-2");
        first.await("migration_duration_seconds_count{outcome='success'}", 1);
        first.awaitAbove("migration_downtime_seconds_sum{outcome='success'}", 0);
        first.awaitAbove("migration_sent_bytes_total", 0);
        first.await("vms{state='running'}", 0);
        second.await("vms{state='running'}", 1);

        ProcessHandle.of(Long.parseLong(operator.of("watched", "workerPid")))
                .orElseThrow()
                .destroyForcibly();
        second.await("vms{state='failed'}", 1);
        second.await("vm_failures_total", 1);
    }

    private void checkDeployment() throws Exception {
        String vm = "{name: web, memory: 32MiB, args: 'fill_mib=8 ws_mib=1 random_pct=100', count: 2, spread: true}";
        operator.with("deploy", "name: shop\nvms: [" + vm + "]").ok();
        String web = "{deployment='shop',service='web'}";
        first.await("deployment_state{deployment='shop',state='ready'}", 1);
        first.await("service_replicas_ready" + web, 2);
        second.await("service_replicas_ready" + web, Double.NaN);
        for (Endpoint node : List.of(first, second)) {
            node.awaitAbove("service_cpu_seconds_total" + web, 0);
            node.awaitAbove("service_memory_private_bytes" + web, 4 << 20);
        }
        operator.out("deployment stop shop");
        first.await("deployment_state{deployment='shop',state='stopped'}", 1);
    }

    private void checkExposition() throws IOException {
        String text = first.get("/metrics");
        assertFalse(text.contains("watched"), "VM names must not become labels");
        Path file = Files.writeString(directory.resolve("metrics.txt"), text);
        External.run(
                60,
                List.of("sh", "-c", "\"$0\" check metrics < \"$1\"", Prometheus.program("promtool"), file.toString()));
        Set<String> exported = matches(
                "# TYPE stardust_(\\w+)(?<!_max) ", text + "# TYPE " + String.join(" # TYPE ", CONDITIONAL) + " ");
        assertEquals(
                exported,
                matches("\\| `stardust_(\\w+)`", Files.readString(Cli.home().resolve("docs/reference/metrics.md"))));
    }

    /** A route's series starts with its first request, so it has a rate only if another request follows a scrape. */
    private static void repeatRequest(LocalCluster nodes, Prometheus prometheus) {
        ApiClient api = nodes.client(nodes.members().get(0));
        api.get("/volumes");
        prometheus.awaitData("stardust_api_request_duration_seconds_count{route='GET /v1/volumes'}");
        api.get("/volumes");
    }

    private static void checkQueries(Prometheus prometheus) throws IOException {
        String dashboard = Files.readString(Prometheus.EXAMPLES.resolve("dashboard.json"));
        List<String> queries = Json.read(dashboard, JsonNode.class).findValuesAsText("expr");
        assertFalse(queries.isEmpty());
        queries.forEach(
                query -> prometheus.awaitData(query.replace("$job", "stardust").replace("$__rate_interval", "10m")));
        matches("label_values\\((\\w+)", dashboard).forEach(prometheus::awaitData);

        // The tests of promtool invent their input, so they would not notice a misspelled metric.
        Set<String> selectors = matches(
                "(stardust_\\w+(?:\\{(?!status)[^}]*})?)", Files.readString(Prometheus.EXAMPLES.resolve("alerts.yml")));
        CONDITIONAL.forEach(selectors::remove);
        assertTrue(selectors.remove("stardust_backup_age_seconds"));
        selectors.add("count(stardust_backup_age_seconds)"); // The age is NaN, because this cluster has no backup.
        selectors.forEach(prometheus::awaitData);
    }

    private void checkLostQuorum(LocalCluster nodes) {
        LocalCluster.killHost(nodes.member("node-2"));
        first.await("lease_remaining_seconds", 0);
        assertNotReady("no_quorum");
        first.await("raft_has_leader", 0);
        first.await("cluster_hosts{state='alive'}", Double.NaN);
        first.await("vms{state='running'}", 0);
        first.awaitAbove("store_chunks", 0);
    }

    private static Set<String> matches(String pattern, String text) {
        Set<String> found = Pattern.compile(pattern)
                .matcher(text)
                .results()
                .map(match -> match.group(1))
                .collect(Collectors.toCollection(TreeSet::new));
        assertFalse(found.isEmpty(), pattern);
        return found;
    }
}
