package dev.stardust.scheduler.load;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CpuUseEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;
import java.io.UncheckedIOException;

/** Keeps the {@link CpuUseEntry} of a Linux host current. */
public final class CpuPublisher implements AutoCloseable {
    private static final long POLL_MS = 1_000;
    private static final long MAX_INTERVAL_MS = 60_000;

    /** The number of samples within the time constant of the moving average. */
    private static final int SAMPLES = 20;

    private final String host;
    private final StateCache stateCache;
    private final CpuMeter meter;
    private final CpuReport report;
    private final HostReports<CpuUseEntry> reports;
    private final Lane lane = Background.shared().lane("cpu-use");

    public CpuPublisher(String host, StateCache stateCache, Workers workers) {
        this.host = host;
        this.stateCache = stateCache;
        meter = new CpuMeter(workers);
        report = new CpuReport(host);
        reports = new HostReports<>(stateCache, Kind.CPU_USE, host);
        lane.every(POLL_MS, "reporting CPU use", this::poll);
    }

    private void poll() {
        ClusterState state = stateCache.now();
        if (meter.sinceLastMs() < Math.min(MAX_INTERVAL_MS, CpuReport.smoothingMs(state) / SAMPLES)
                || !state.living().contains(host)) {
            return;
        }

        try {
            meter.measure(vm -> state.isOn(vm, host) && canMigrate(state, vm))
                    .flatMap(sample -> report.add(state, sample))
                    .ifPresent(reports::put);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** The load of other machines counts as that of other programs. */
    private static boolean canMigrate(ClusterState state, String vm) {
        return state.find(Kind.VMS, vm)
                .filter(entry -> entry.spec().hypervisor().driver().has(Capability.SAVE_MEMORY))
                .isPresent();
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
