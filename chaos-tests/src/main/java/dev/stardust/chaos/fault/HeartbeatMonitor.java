package dev.stardust.chaos.fault;

import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;

/**
 * Tracks the host on which each VM runs, and detects a VM that runs on two. It relies only on the growth of the serial
 * logs.
 */
final class HeartbeatMonitor {
    /**
     * Far longer than the heartbeat interval. Heartbeats on host A, then B, then A again within this time mean that the
     * VM runs twice.
     */
    private static final long TWICE_NS = TimeUnit.SECONDS.toNanos(3);

    private final List<Member> hosts;
    private final List<String> vms;
    private final Map<Path, Long> sizes = new HashMap<>();
    private final Map<Path, Long> beatNs = new HashMap<>();
    private final Map<String, Member> last = new HashMap<>();
    private final Set<String> breaches = new TreeSet<>();
    private volatile String migrating = "";

    HeartbeatMonitor(List<Member> hosts, List<String> vms) {
        this.hosts = hosts;
        this.vms = vms;
    }

    /** Samples the logs. Call many times per second. */
    synchronized void sample() {
        long nowNs = System.nanoTime();
        for (String vm : vms) {
            for (Member host : hosts) {
                Path log = host.serialLog(vm);
                long size = log.toFile().length();
                if (size > Objects.requireNonNullElse(sizes.put(log, size), 0L)) {
                    Long before = beatNs.put(log, nowNs);
                    Member other = last.put(vm, host);
                    if (before != null && nowNs - before < TWICE_NS && !host.equals(other) && !vm.equals(migrating)) {
                        breaches.add(vm + " ran on " + host.name() + " and " + other.name() + " at the same time");
                    }
                }
            }
        }
    }

    /** Runs a migration without reporting a violation, because the VM's log grows on both hosts meanwhile. */
    void whileMigrating(String vm, Runnable migration) {
        migrating = vm;
        try {
            migration.run();
            sample();
        } finally {
            migrating = "";
        }
    }

    /** The host of the VM's latest heartbeat, if that came after the given time. */
    synchronized Optional<Member> since(String vm, long ns) {
        return Optional.ofNullable(last.get(vm)).filter(host -> beatNs.get(host.serialLog(vm)) - ns > 0);
    }

    synchronized Set<String> violations() {
        return new TreeSet<>(breaches);
    }
}
