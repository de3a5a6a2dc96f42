package dev.stardust.scheduler.pressure;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.scheduler.load.HostReports;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.memory.MemoryMeter;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MemoryUseEntry;
import dev.stardust.vm.state.StateCache;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** Keeps a host's {@link MemoryUseEntry} current. Without overcommit or a shortage, only rebalancing reads it, so it is updated rarely. */
public final class UsePublisher implements AutoCloseable {
    private static final long POLL_MS = 1_000;
    private static final long SLOW_POLL_NS = TimeUnit.SECONDS.toNanos(60);

    /** The index is reported in whole steps, so that a small one reserves nothing and a growing one causes few writes. */
    private static final int INDEX_STEP_MIB = 64;

    private final String host;
    private final StateCache stateCache;
    private final HostClient hostClient;
    private final MemoryMeter meter;
    private final Supplier<String> shortage;
    private final LongSupplier indexBytes;
    private final HostReports<MemoryUseEntry> reports;
    private long nextSlowPollNs = System.nanoTime() + SLOW_POLL_NS;
    private final Lane lane = Background.shared().lane("memory-use");

    /** @param shortage returns why the host refuses VMs, or an empty text */
    public UsePublisher(
            String host,
            StateCache stateCache,
            HostClient hostClient,
            MemoryMeter meter,
            Supplier<String> shortage,
            LongSupplier indexBytes) {
        this.indexBytes = indexBytes;
        this.host = host;
        this.stateCache = stateCache;
        this.hostClient = hostClient;
        this.meter = meter;
        this.shortage = shortage;
        reports = new HostReports<>(stateCache, Kind.MEMORY_USE, host);
        lane.every(POLL_MS, "reporting memory use", this::poll);
    }

    private void poll() {
        ClusterState state = stateCache.now();
        Optional<MemoryUseEntry> stored = state.find(Kind.MEMORY_USE, host);
        String why = shortage.get();
        boolean placesVms = !why.isEmpty() || Overcommit.appliesTo(state, host);
        int indexMib = (int) (indexBytes.getAsLong() >> 20) / INDEX_STEP_MIB * INDEX_STEP_MIB;
        boolean indexChanged = indexMib != stored.map(MemoryUseEntry::indexMib).orElse(0);
        if (!placesVms && indexMib == 0 && state.hosts().size() == 1) {
            reports.withdraw();
            return;
        }
        boolean urgent =
                placesVms || stored.filter(last -> !last.shortage().isEmpty()).isPresent();
        if (state.living().contains(host) && (urgent || indexChanged || System.nanoTime() - nextSlowPollNs >= 0)) {
            nextSlowPollNs = System.nanoTime() + SLOW_POLL_NS;
            Map<String, VmView> views =
                    hostClient.look(host).toCompletableFuture().join();
            MemoryUseEntry now = UseReport.of(state, host, meter.measureAll(), views, why, System.currentTimeMillis())
                    .withIndex(indexMib);
            int hostMib = state.hosts().get(host).memoryMib();
            MemoryUseEntry last = stored.orElse(null);
            if (indexChanged
                    || (urgent
                            ? last == null || UseReport.differs(last, now, hostMib)
                            : UseReport.differsInVms(last, now))) {
                reports.put(now);
            }
        }
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
