package dev.stardust.ops.node.metrics;

import dev.stardust.cluster.metrics.Measurements.Counted;
import dev.stardust.cluster.metrics.Measurements.Timed;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.binder.jvm.JvmMemoryMetrics;
import io.micrometer.core.instrument.binder.system.FileDescriptorMetrics;
import io.micrometer.core.instrument.binder.system.UptimeMetrics;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import io.prometheus.metrics.model.registry.Collector;
import io.prometheus.metrics.model.snapshots.ClassicHistogramBuckets;
import io.prometheus.metrics.model.snapshots.HistogramSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A node's Micrometer registry, with the names and buckets of its counters and histograms. Not thread-safe. */
final class Meters {
    private static final String PREFIX = "stardust_";
    private static final Duration[] SHORT = millis(5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 10_000);
    private static final Duration[] LONG = millis(100, 250, 1_000, 2_500, 10_000, 30_000, 120_000, 600_000, 3_600_000);

    private final PrometheusMeterRegistry registry = new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);

    Meters() {
        // Prometheus sees the first failure as an increase only if the series was 0 before.
        for (Timed work : Timed.values()) {
            timer(work, true);
            timer(work, false);
        }
        for (Counted counted : Counted.values()) {
            counter(counted);
        }
        new JvmMemoryMetrics().bindTo(registry);
        new FileDescriptorMetrics().bindTo(registry);
        new UptimeMetrics().bindTo(registry);
        FunctionCounter.builder("process_cpu_seconds", ProcessHandle.current(), Meters::cpuSeconds)
                .description("The CPU time of the node process, without its workers.")
                .register(registry);
    }

    private static double cpuSeconds(ProcessHandle process) {
        return process.info().totalCpuDuration().orElse(Duration.ZERO).toMillis() / 1e3;
    }

    private static Duration[] millis(long... bounds) {
        return Arrays.stream(bounds).mapToObj(Duration::ofMillis).toArray(Duration[]::new);
    }

    void time(Timed work, boolean succeeded, Duration duration) {
        timer(work, succeeded).record(duration);
    }

    void add(TierLatencies latencies) {
        registry.getPrometheusRegistry().register(latencies);
    }

    void count(Counted counted, long amount) {
        counter(counted).increment((double) amount);
    }

    void request(String route, int status, Duration duration) {
        histogram("api_request_duration", "The time to respond to API requests.", SHORT)
                .tag("route", route)
                .register(registry)
                .record(duration);
        total("api_requests", "API requests.")
                .tags("route", route, "status", Integer.toString(status))
                .register(registry)
                .increment();
    }

    /** Samples are registered for one scrape only, so a value that is no longer known disappears. */
    String scrape(List<Samples> groups) {
        List<Meter> meters = groups.stream()
                .flatMap(group -> group.all().stream())
                .map(this::register)
                .toList();
        List<Collector> histograms = groups.stream()
                .flatMap(group -> group.histograms().stream())
                .collect(Collectors.groupingBy(Samples.Histogram::name))
                .values()
                .stream()
                .map(Meters::collector)
                .toList();
        histograms.forEach(registry.getPrometheusRegistry()::register);
        try {
            return registry.scrape();
        } finally {
            meters.forEach(registry::remove);
            histograms.forEach(registry.getPrometheusRegistry()::unregister);
        }
    }

    /** Micrometer cannot take buckets that another process has counted. */
    private static Collector collector(List<Samples.Histogram> series) {
        HistogramSnapshot.Builder histogram = HistogramSnapshot.builder()
                .name(PREFIX + series.get(0).name())
                .help(series.get(0).help());
        for (Samples.Histogram one : series) {
            List<Double> bounds = Stream.concat(one.bounds().stream(), Stream.of(Double.POSITIVE_INFINITY))
                    .toList();
            histogram.dataPoint(HistogramSnapshot.HistogramDataPointSnapshot.builder()
                    .labels(Labels.of(one.labels().toArray(String[]::new)))
                    .classicHistogramBuckets(ClassicHistogramBuckets.of(bounds, one.buckets()))
                    .build());
        }
        return histogram::build;
    }

    /** Micrometer refers to a counter's source only weakly, so the source is the registry. */
    private Meter register(Samples.Sample sample) {
        String name = PREFIX + sample.name();
        String[] labels = sample.labels().toArray(String[]::new);
        return sample.isCounter()
                ? FunctionCounter.builder(name, registry, source -> sample.value())
                        .description(sample.help())
                        .tags(labels)
                        .register(registry)
                : Gauge.builder(name, sample::value)
                        .description(sample.help())
                        .tags(labels)
                        .register(registry);
    }

    private Timer timer(Timed work, boolean succeeded) {
        Timer.Builder builder =
                switch (work) {
                    case RAFT_COMMIT -> histogram("raft_commit_duration", "Transactions that this node sent.", SHORT);
                    case MIGRATION -> histogram("migration_duration", "Live migrations from this host.", LONG);
                    case MIGRATION_PAUSE -> histogram("migration_downtime", "Pauses of migrating guests.", SHORT);
                    case SNAPSHOT -> histogram("snapshot_duration", "VM snapshots that this node coordinated.", LONG);
                    case CHUNK_GC -> histogram("store_gc_duration", "Garbage collections of chunks.", LONG);
                    case API_JOB -> histogram("api_job_duration", "API jobs, such as deploys and imports.", LONG);
                };
        return builder.tag("outcome", succeeded ? "success" : "failure").register(registry);
    }

    private Counter counter(Counted counted) {
        Counter.Builder builder =
                switch (counted) {
                    case LEASE_RENEWALS -> total("lease_renewals", "Confirmed renewals of this host's lease.");
                    case LEASE_LOSSES -> total("lease_losses", "How often the cluster declared this host dead.");
                    case VM_FAILURES -> total("vm_failures", "How often a VM on this host failed.");
                    case FAILOVERS -> total("vm_failovers", "VMs of dead hosts that this node reassigned.");
                    case MIGRATION_BYTES -> total("migration_sent_bytes", "Bytes sent in completed copy rounds.");
                    case DAMAGED_CHUNKS -> total("store_damaged_chunks", "Damaged chunks found on this host.");
                    case RESTORED_CHUNKS ->
                        total("store_restored_chunks", "Damaged or missing copies that checks have fetched again.");
                };
        return builder.register(registry);
    }

    private static Timer.Builder histogram(String name, String help, Duration[] buckets) {
        return Timer.builder(PREFIX + name).description(help).serviceLevelObjectives(buckets);
    }

    private static Counter.Builder total(String name, String help) {
        return Counter.builder(PREFIX + name).description(help);
    }
}
