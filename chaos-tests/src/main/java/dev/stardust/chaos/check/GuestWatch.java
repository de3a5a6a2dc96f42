package dev.stardust.chaos.check;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Monitors one VM from a background thread, to detect a guest that runs on two hosts at once. It samples the vCPU
 * threads in {@code /proc} and reads the serial log on each host, so it does not depend on Stardust's own records.
 */
public final class GuestWatch implements AutoCloseable {
    private static final long SAMPLE_MS = 5;
    private static final long RESCAN_MS = 100;
    private static final int CONFIRMATIONS = 2;

    private final LocalCluster cluster;
    private final String vm;
    private final Lane lane;
    private final Heartbeats heartbeats = new Heartbeats();
    private final Map<String, SerialTail> tails = new LinkedHashMap<>();
    private final Map<String, Long> written = new TreeMap<>();
    private final Set<String> ranOn = new TreeSet<>();
    private final List<String> wrong = new ArrayList<>();
    private final Map<RunningVcpu, Long> computedNs = new HashMap<>();
    private List<RunningVcpu> threads = List.of();
    private long scannedNs;
    private long samples;
    private boolean closed;

    /** Starts monitoring immediately. */
    public GuestWatch(LocalCluster cluster, String vm) {
        this.cluster = cluster;
        this.vm = vm;
        for (Member member : cluster.members()) {
            tails.put(
                    member.name(), new SerialTail(member.serialLog(vm), line -> heartbeats.line(member.name(), line)));
        }
        lane = Background.shared().lane("watch-" + vm);
        lane.execute(this::watch);
    }

    private void watch() {
        try {
            while (sample()) {
                Thread.sleep(SAMPLE_MS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private synchronized boolean sample() throws InterruptedException {
        if (closed) {
            return false;
        }
        try {
            long now = System.nanoTime();
            if (samples == 0 || now - scannedNs > RESCAN_MS * 1_000_000) {
                threads = RunningVcpu.of(cluster, vm);
                scannedNs = now;
                poll();
            }
            samples++;
            Set<String> hosts = inGuest();
            ranOn.addAll(hosts);
            if (hosts.size() > 1 && confirmed(hosts)) {
                wrong.add("the guest runs on " + hosts + " at once");
            }
        } catch (RuntimeException e) {
            wrong.add("monitoring of the guest failed: " + e);
            return false;
        }
        return true;
    }

    private Set<String> inGuest() {
        Set<String> hosts = new HashSet<>();
        for (RunningVcpu t : threads) {
            long now = t.computedNs();
            Long before = computedNs.put(t, now);
            if (before != null && t.ranSince(before)) {
                hosts.add(t.host());
            }
        }
        return hosts;
    }

    /**
     * Threads are sampled one after another, and a sample covers the time since the previous one. An overlap is
     * therefore real only if all hosts still run the guest in later samples.
     */
    private boolean confirmed(Set<String> hosts) throws InterruptedException {
        for (int i = 0; i < CONFIRMATIONS; i++) {
            Thread.sleep(SAMPLE_MS);
            if (!inGuest().containsAll(hosts)) {
                return false;
            }
        }
        return true;
    }

    private void poll() {
        tails.forEach((host, tail) -> written.merge(host, tail.poll(), Long::sum));
    }

    /** The number of the guest's last heartbeat. */
    public synchronized long lastHeartbeat() {
        poll();
        return heartbeats.last();
    }

    /** The bytes of serial output that the guest has written on each host. */
    public synchronized Map<String, Long> written() {
        poll();
        return Map.copyOf(written);
    }

    /** Hosts on which the guest was seen to run so far. */
    public synchronized Set<String> ranOn() {
        return Set.copyOf(ranOn);
    }

    /** The number of samples taken. */
    public synchronized long samples() {
        return samples;
    }

    /** The violations seen so far. Check them again after {@link #finish}. */
    public synchronized List<String> wrong() {
        List<String> all = new ArrayList<>(wrong);
        all.addAll(heartbeats.wrong());
        return all;
    }

    /** Stops monitoring and reads the rest of the logs. */
    public void finish() {
        synchronized (this) {
            if (closed) {
                return;
            }
            closed = true;
            poll();
            tails.values().forEach(t -> t.unfinished().forEach(heartbeats::unfinished));
        }
        lane.shutdownAndWait(Long.MAX_VALUE);
    }

    @Override
    public void close() {
        finish();
        try {
            for (SerialTail tail : tails.values()) {
                tail.close();
            }
        } catch (IOException e) {
            throw new IllegalStateException("cannot close a serial log", e);
        }
    }
}
