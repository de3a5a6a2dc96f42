package dev.stardust.ops.node.metrics;

import dev.stardust.chunk.store.TierLevel;
import dev.stardust.chunk.store.TierReads;
import io.prometheus.metrics.model.registry.Collector;
import io.prometheus.metrics.model.snapshots.ClassicHistogramBuckets;
import io.prometheus.metrics.model.snapshots.HistogramSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Exports the read latencies of the storage tiers. Micrometer cannot take buckets that workers have counted. */
record TierLatencies(Supplier<Optional<TierReads>> source) implements Collector {
    @Override
    public HistogramSnapshot collect() {
        List<Double> boundsS = Stream.concat(
                        TierReads.BOUNDS_US.stream().map(us -> us / 1e6), Stream.of(Double.POSITIVE_INFINITY))
                .toList();
        HistogramSnapshot.Builder histogram = HistogramSnapshot.builder()
                .name("stardust_tier_read_duration_seconds")
                .help("Chunk reads from each storage tier.");
        TierReads reads = source.get().orElseGet(TierReads::new);
        for (TierLevel tier : TierLevel.values()) {
            histogram.dataPoint(HistogramSnapshot.HistogramDataPointSnapshot.builder()
                    .labels(Labels.of("tier", tier.label()))
                    .classicHistogramBuckets(ClassicHistogramBuckets.of(boundsS, reads.buckets(tier)))
                    .sum(reads.totalUs(tier) / 1e6)
                    .build());
        }
        return histogram.build();
    }
}
