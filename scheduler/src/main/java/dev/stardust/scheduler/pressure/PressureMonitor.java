package dev.stardust.scheduler.pressure;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.vm.memory.Admission;
import dev.stardust.vm.memory.MemoryMeter;
import dev.stardust.vm.memory.SystemMemory;
import dev.stardust.vm.state.ClusterState;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs {@link PressureCore} on a Linux host. It looks more often the less memory is free, and needs no quorum except to
 * migrate a VM.
 */
public final class PressureMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PressureMonitor.class);
    private static final long MIN_POLL_MS = 20;
    private static final long MAX_POLL_MS = 1_000;

    /** The assumed speed at which guests fill memory: 1 GiB/s for each processor. */
    private static final long BYTES_PER_MS = (long) Runtime.getRuntime().availableProcessors() << 20;

    /** A host that is not overbooked measures its VMs only with less than this many margins free. */
    private static final int WATCH_MARGINS = 2;

    private final PressureHost host;
    private final MemoryMeter meter;
    private final Admission admission;
    private final SystemMemory system = new SystemMemory(Path.of("/"));
    private final PressureCore core = new PressureCore();
    private final GuestSurvey survey;
    private final Lane lane = Background.shared().lane("memory-pressure");
    private final long startNs = System.nanoTime();
    private volatile String shortage = "";

    public PressureMonitor(PressureHost host, MemoryMeter meter, Admission admission) throws IOException {
        this.host = host;
        this.meter = meter;
        this.admission = admission;
        survey = new GuestSurvey(host);
        lane.execute(this::run);
    }

    /** Returns why the host refuses new VMs, or an empty text. */
    public String shortage() {
        return shortage;
    }

    private void run() {
        long delayMs = MAX_POLL_MS;
        try {
            delayMs = poll();
        } catch (IOException | RuntimeException e) {
            LOG.info("checking for memory pressure failed, will retry: {}", Causes.text(e));
        }
        lane.after(delayMs, this::run);
    }

    /** Returns the time until the next look. */
    private long poll() throws IOException {
        ClusterState state = host.stateCache().now();
        List<Limit> limits = kernelLimits();
        boolean overbooked = Overcommit.isOverbooked(state, host.id());
        MemoryMeter.Sample sample = MemoryMeter.Sample.NONE;
        if (overbooked || Limit.above(limits, WATCH_MARGINS) < 0) {
            sample = measure(state);
            limits = kernelLimits();
            survey.sampleIdleTimes(nowMs(), !shortage.isEmpty());
        }
        long untilCritical = Limit.above(limits, Limit.CRITICAL);
        if (overbooked || Overcommit.appliesTo(state, host.id())) {
            Limit node = Limit.ofNode(
                    (long) state.hosts().get(host.id()).memoryMib() << 20,
                    sample.usedBytes() + host.caches().bytes());
            // The next deploy may overbook the host at any time.
            untilCritical = Math.min(untilCritical, node.above(Limit.CRITICAL));
            if (overbooked) {
                limits = Stream.concat(limits.stream(), Stream.of(node)).toList();
            }
        }
        List<PressureCore.Step> steps = core.update(nowMs(), limits, survey.guests(state, sample));
        admission.setAvailable(core.availableBytes());
        announce(core.shortage());
        steps.forEach(this::perform);
        return Math.max(MIN_POLL_MS, Math.min(MAX_POLL_MS, untilCritical / BYTES_PER_MS));
    }

    private List<Limit> kernelLimits() throws IOException {
        return system.read().stream().map(Limit::of).toList();
    }

    /** A measurement can take seconds while many guests grow, so the kernel's limits are watched meanwhile. */
    private MemoryMeter.Sample measure(ClusterState state) throws IOException {
        CompletableFuture<MemoryMeter.Sample> measured = CompletableFuture.supplyAsync(
                meter::measure, Background.shared().executor("memory-meter"));
        while (measured.copy()
                        .completeOnTimeout(null, MIN_POLL_MS, TimeUnit.MILLISECONDS)
                        .join()
                == null) {
            List<Limit> limits = kernelLimits();
            if (Limit.above(limits, Limit.CRITICAL) < 0 && !lane.isShutdown()) {
                admission.setAvailable(-1);
                core.pauseUnmeasured(limits, survey.guests(state, MemoryMeter.Sample.NONE))
                        .forEach(this::perform);
            }
        }
        return measured.join();
    }

    private void perform(PressureCore.Step step) {
        new Remedies(host)
                .perform(step)
                .whenCompleteAsync(
                        (done, failure) -> {
                            if (failure != null) {
                                LOG.debug("{} failed: {}", step, Causes.text(failure));
                            }
                            core.finished(nowMs(), step, failure == null);
                        },
                        lane);
    }

    private void announce(String now) {
        if (now.isEmpty() != shortage.isEmpty()) {
            host.events()
                    .add(
                            "cluster",
                            "",
                            now.isEmpty()
                                    ? "memory pressure has ended: deflating balloons and accepting new VMs"
                                    : "memory pressure: " + now + "; dropping this host's caches");
        }
        shortage = now;
    }

    private long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNs);
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
