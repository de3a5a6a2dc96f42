package dev.stardust.scheduler.load;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.scheduler.placement.HostCpus;
import dev.stardust.vm.state.CpuUseEntry;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.protocol.SleepOps;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/** Measures the CPU load of a Linux host between two calls. Not thread-safe. */
public final class CpuMeter {
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /** A machine that does not answer keeps its last load for this long. */
    private static final long STALE_MS = 300_000;

    /** The counters of a machine at one time, and its load since the previous reading, if there was one. */
    private record Reading(long atMs, long busyMs, long waitingMs, Optional<CpuUseEntry.Use> use) {
        static Reading after(Optional<Reading> last, long nowMs, JsonNode activity) {
            long busy = activity.path(SleepOps.BUSY_MS).asLong();
            long waiting = activity.path(SleepOps.WAITING_MS).asLong();
            return new Reading(
                    nowMs,
                    busy,
                    waiting,
                    last.map(then -> new CpuUseEntry.Use(
                            millicores(busy - then.busyMs, nowMs - then.atMs),
                            millicores(waiting - then.waitingMs, nowMs - then.atMs))));
        }
    }

    private final Workers workers;
    private final Map<String, Reading> readings = new HashMap<>();
    private long atMs = nowMs();
    private long idleMs = -1;

    public CpuMeter(Workers workers) {
        this.workers = workers;
    }

    long sinceLastMs() {
        return nowMs() - atMs;
    }

    /** Blocks. The first call only reads the counters, and returns empty. Machines of other names are ignored. */
    public Optional<CpuReport.Sample> measure(Predicate<String> vms) throws IOException {
        long nowMs = nowMs();
        long idleNowMs = IdleTime.totalMs();
        Map<String, CompletableFuture<Optional<Reading>>> asked = new HashMap<>();
        for (RemoteMachine machine : workers.machines()) {
            if (vms.test(machine.name())) {
                asked.put(machine.name(), read(machine, nowMs));
            }
        }
        readings.clear();
        asked.forEach((vm, reading) -> reading.join().ifPresent(found -> readings.put(vm, found)));
        Map<String, CpuUseEntry.Use> uses = new HashMap<>();
        readings.forEach((vm, reading) -> reading.use().ifPresent(use -> uses.put(vm, use)));
        CpuReport.Sample sample =
                new CpuReport.Sample(nowMs - atMs, millicores(idleNowMs - idleMs, nowMs - atMs), uses);
        boolean isFirst = idleMs < 0;
        atMs = nowMs;
        idleMs = idleNowMs;
        return isFirst ? Optional.empty() : Optional.of(sample);
    }

    private CompletableFuture<Optional<Reading>> read(RemoteMachine machine, long nowMs) {
        Optional<Reading> last = Optional.ofNullable(readings.get(machine.name()));
        // The request's own timeout begins only after a move to another worker has ended.
        return machine.request(SleepOps.ACTIVITY, Map.of(SleepOps.ONLY_CPU, true), TIMEOUT)
                .toCompletableFuture()
                .copy()
                .orTimeout(TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .handle((activity, failure) -> failure == null
                        ? Optional.of(Reading.after(last, nowMs, activity))
                        : last.filter(then -> nowMs - then.atMs() < STALE_MS));
    }

    /** A counter falls when its machine is replaced. */
    private static int millicores(long cpuMs, long elapsedMs) {
        return (int) Math.min(Integer.MAX_VALUE / 2, Math.max(0, cpuMs) * HostCpus.MILLICORES / Math.max(1, elapsedMs));
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }
}
