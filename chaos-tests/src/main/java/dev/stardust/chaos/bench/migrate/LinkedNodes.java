package dev.stardust.chaos.bench.migrate;

import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.MappingIterator;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.MigrationCache;
import dev.stardust.chaos.bench.ClusterTls;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.bench.QemuPause;
import dev.stardust.chaos.bench.migrate.Move.Phase;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.chaos.net.ShapedLink;
import dev.stardust.cluster.security.Trust;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.resource.Vms.Migration;
import dev.stardust.ops.resource.Vms.Round;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/** A cluster of two nodes with default settings, one at each end of a shaped link. */
final class LinkedNodes {
    static final String FIRST = "node-1";
    static final String SECOND = "node-2";

    private static final int PORT_BASE = 7700;
    private static final int START_TIMEOUT_MS = 180_000;
    private static final int DEDUP_TIMEOUT_MS = 600_000;
    private static final int DEDUP_IDLE_MS = 10_000;
    private static final ObjectMapper JSON =
            new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);

    private final ShapedLink link;
    private final LocalCluster cluster;
    private final ApiClient client;

    /** Starts the nodes and imports Debian's kernel. */
    LinkedNodes(LinkedHosts hosts, boolean tls) throws IOException {
        link = hosts.link();
        cluster = hosts.teardown().add(new LocalCluster(hosts.directory(), List.of()));
        add(FIRST, link.first());
        add(SECOND, link.second());
        cluster.form(START_TIMEOUT_MS);
        Member first = cluster.member(FIRST);
        client = new ApiClient(
                first.address() + ":" + first.portBase(),
                Files.readString(cluster.tokenFile()).strip(),
                tls ? Trust.of(ClusterTls.enable(cluster, first)) : null);
        LabLinux linux = LabLinux.prepare(LabCache.ofUser());
        run("kernel import --name debian --modules " + linux.copyUsedModules(hosts.directory()) + " "
                + linux.bzImage());
    }

    private void add(String name, Namespace host) {
        cluster.add(name, host.address(), PORT_BASE, host::wrap);
    }

    /** Runs a Stardust command whose arguments contain no spaces, and returns its output. */
    String run(String command) {
        return new InProcessCli(cluster, cluster.member(FIRST)).run(command.split(" "));
    }

    JsonNode get(String path) {
        return client.get(path);
    }

    /** Waits until the writable layers of all disks are smaller than {@code maxBytes}, and no longer shrink. */
    void awaitDeduplication(long maxBytes) {
        // These only shorten the wait.
        run("cluster set dedup-after 5");
        run("cluster set dedup-rate 128");
        LocalCluster.await("the disks are deduplicated", DEDUP_TIMEOUT_MS, () -> {
            long before = writableBytes();
            LinkMeter.sleep(DEDUP_IDLE_MS);
            return before < maxBytes && writableBytes() >= before;
        });
        run("cluster set dedup-after 60");
        run("cluster set dedup-rate 8");
    }

    private long writableBytes() {
        return get("/usage").findValues("writableBytes").stream()
                .mapToLong(JsonNode::asLong)
                .sum();
    }

    /** Measures a command that moves a volume or a stopped VM. */
    LinkMeter.Cost measure(String command) throws IOException {
        LinkMeter meter = new LinkMeter(link);
        run(command);
        return meter.stop();
    }

    /** Migrates a running VM to the other node. */
    Move migrate(String vm, String... options) throws IOException {
        JsonNode before = get("/vms/" + vm);
        Member source = cluster.member(before.path("host").asText());
        Member target = cluster.member(source.name().equals(FIRST) ? SECOND : FIRST);
        List<Path> sourceLogs = keepWorkerLogs(source);
        StageMeter stages = new StageMeter(source, target);
        LinkMeter meter = new LinkMeter(link);
        String output = run("migrate " + vm + " -o json --to " + target.name() + " " + String.join(" ", options));
        LinkMeter.Cost cost = meter.stop();
        Map<StageMeter.Stage, Double> cpu = stages.stop();
        Migration result = result(output);
        boolean onQemu = before.path("hypervisor").asText().startsWith("qemu");
        // With post-copy the target's guest starts without a handover, so no worker logs the event.
        boolean handedOver = !List.of(options).contains("--post-copy");
        long pauseUs = onQemu && handedOver ? QemuPause.us(vm, sourceLogs, target) : result.pausedUs();
        long pages = result.rounds().stream().mapToLong(round -> round.sent()).sum();
        return new Move(cost, pauseUs / 1e3, phases(result, cost.ms()), cpu, pages * DirtyBitmap.PAGE_SIZE);
    }

    /** Creates hard links, because a worker may exit when its last VM has left. */
    private List<Path> keepWorkerLogs(Member node) throws IOException {
        Path directory = Files.createTempDirectory(cluster.directory(), "logs-");
        List<Path> links = new ArrayList<>();
        for (Path log : QemuPause.workerLogs(node)) {
            links.add(Files.createLink(directory.resolve("log-" + links.size()), log));
        }
        return links;
    }

    /** The command prints each round, and then the result. */
    private static Migration result(String output) throws IOException {
        try (MappingIterator<JsonNode> values = JSON.readerFor(JsonNode.class).readValues(output)) {
            List<JsonNode> all = values.readAll();
            return JSON.treeToValue(all.get(all.size() - 1), Migration.class);
        }
    }

    static List<Phase> phases(Migration result, long totalMs) {
        List<Round> rounds = result.rounds();
        List<Phase> phases = new ArrayList<>();
        addPhase(phases, "first round", rounds, round -> round.round() == 1 && !round.isFinal());
        addPhase(phases, "later rounds", rounds, round -> round.round() > 1 && !round.isFinal());
        addPhase(phases, "final round", rounds, Round::isFinal);
        phases.add(new Phase(
                "before and after the rounds",
                totalMs - phases.stream().mapToLong(Phase::ms).sum(),
                result.bytes() - phases.stream().mapToLong(Phase::bytes).sum()));
        return phases;
    }

    private static void addPhase(List<Phase> phases, String name, List<Round> all, Predicate<Round> selection) {
        List<Round> rounds = all.stream().filter(selection).toList();
        if (!rounds.isEmpty()) {
            phases.add(new Phase(
                    name + ": " + (rounds.size() > 1 ? rounds.size() + " rounds, " : "")
                            + rounds.stream().mapToLong(Round::sent).sum() + " pages, "
                            + rounds.stream().mapToLong(Round::diskBlocks).sum() + " disk blocks",
                    rounds.stream().mapToLong(Round::ms).sum(),
                    rounds.stream().mapToLong(Round::bytes).sum()));
        }
    }

    /** Deletes the memory and the disks that VMs have left on both hosts. */
    void clearMigrationCaches() throws IOException {
        for (Member node : cluster.members()) {
            new MigrationCache(node).clear();
            FileTree.delete(DataLayout.keptDisks(node.data()));
        }
    }
}
