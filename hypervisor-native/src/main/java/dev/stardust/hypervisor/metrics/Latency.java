package dev.stardust.hypervisor.metrics;

/** Latency statistics in nanoseconds: the sample count, the mean, three percentiles and the maximum. */
public record Latency(long count, long meanNs, long p50Ns, long p99Ns, long p999Ns, long maxNs) {}
