package dev.stardust.ops.node.metrics;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.ops.api.Monitoring;
import dev.stardust.ops.setup.config.Identity;
import java.io.File;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The metrics and the readiness of a node. Measurements wait in a queue until a scrape, or until a batch is full. So
 * they never block the work that they measure, and a node does not load Micrometer while it starts.
 */
public final class NodeMetrics implements Monitoring, Measurements.Listener {
    private static final int BATCH = 4_096;

    /** Well below Prometheus's default scrape timeout of 10 s. */
    private static final Duration COLLECT_TIMEOUT = Duration.ofSeconds(3);

    private final String name;
    private final File data;
    private final Supplier<Identity> identity;
    private final GaugeWiring gauges;
    private final List<GaugeCollector> collectors;
    private final Executor threads = Background.shared().executor("metrics");
    private final Queue<Consumer<Meters>> pending = new ConcurrentLinkedQueue<>();
    private final AtomicLong measurements = new AtomicLong();

    /** Only its tasks use {@link #meters}. */
    private final Lane registryLane = Background.shared().lane("metrics-registry");

    private Meters meters;

    public NodeMetrics(String name, Path data, Supplier<Identity> identity, GaugeWiring gauges) {
        this.name = name;
        this.data = data.toFile();
        this.identity = identity;
        this.gauges = gauges;
        collectors = Stream.concat(
                        Stream.of(new GaugeCollector("node", this::node), new GaugeCollector("disk", this::disk)),
                        gauges.collectors().stream())
                .toList();
    }

    private NodeState state() {
        return gauges.state().orElseGet(() -> NodeState.withoutMember(identity.get()));
    }

    private void node(Samples out) {
        // Micrometer strips "_info" from a gauge, but exports ".info" with that suffix.
        out.add("node.info", "The name of this node's host.", 1, "host", name);
        NodeState now = state();
        for (NodeState state : NodeState.values()) {
            out.flag("node_state", "1 for the state that this node is in.", state == now, "state", state.label());
        }
    }

    private void disk(Samples out) {
        out.add("host_disk_bytes", "The size of the data directory's file system.", data.getTotalSpace());
        out.add("host_disk_free_bytes", "The free space in the data directory.", data.getUsableSpace());
    }

    @Override
    public Optional<String> whyNotReady() {
        return state().problem();
    }

    @Override
    public CompletionStage<String> scrape() {
        List<CompletableFuture<Samples>> groups = collectors.stream()
                .map(collector -> collector.collect(threads, COLLECT_TIMEOUT))
                .toList();
        return CompletableFuture.allOf(groups.toArray(CompletableFuture[]::new))
                .thenApplyAsync(
                        done -> {
                            applyPending();
                            return meters.scrape(
                                    groups.stream().map(CompletableFuture::join).toList());
                        },
                        registryLane);
    }

    @Override
    public void requestFinished(String route, int status, Duration duration) {
        enqueue(target -> target.request(route, status, duration));
    }

    @Override
    public void timed(Measurements.Timed work, boolean succeeded, Duration duration) {
        enqueue(target -> target.time(work, succeeded, duration));
    }

    @Override
    public void counted(Measurements.Counted counter, long amount) {
        enqueue(target -> target.count(counter, amount));
    }

    private void enqueue(Consumer<Meters> measurement) {
        pending.add(measurement);
        if (measurements.incrementAndGet() % BATCH == 0) {
            registryLane.execute(this::applyPending);
        }
    }

    private void applyPending() {
        if (meters == null) {
            meters = new Meters();
            meters.add(new TierLatencies(gauges::tierReads));
        }
        while (!pending.isEmpty()) {
            pending.remove().accept(meters);
        }
    }
}
