package dev.stardust.scheduler.host;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.hypervisor.libc.DeadManTimer;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.scheduler.placement.FenceCore;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.Workers;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.IntSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Fences a host: the workers of its failover-enabled VMs are killed before the host's lease expires, so that a VM never
 * runs on two hosts. This class runs {@link FenceCore} on a thread.
 */
public final class Fence implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Fence.class);
    private static final long CHECK_INTERVAL_MS = 500;
    private static final long CLOSE_S = 3;

    /**
     * With fewer voters, no majority remains when one dies. No failover could follow, so killing VMs would gain
     * nothing.
     */
    public static final int LEAST_VOTERS = 3;

    private final String host;
    private final StateCache stateCache;
    private final Workers workers;
    private final FenceCore core = new FenceCore();
    private final Lane lane = Background.dedicatedLane("fence");
    private volatile boolean closing;
    private volatile long disarmedUntilNs;

    /**
     * Creates a disarmed fence. Workers learn this with the first lease, by which time the cluster state records it
     * too.
     */
    public Fence(String host, StateCache stateCache, Workers workers) {
        this.host = host;
        this.stateCache = stateCache;
        this.workers = workers;
    }

    /** Returns the time on the clock that is used for leases. */
    public static long nowNs() {
        return HostSystem.IS_LINUX ? DeadManTimer.nowNs() : System.nanoTime();
    }

    /** Starts arming the fence whenever a failover is possible, and disarming it otherwise. */
    public void watch(IntSupplier voters) {
        lane.every(
                CHECK_INTERVAL_MS,
                "updating the failover fence",
                () -> update(nowNs() > disarmedUntilNs
                        && voters.getAsInt() >= LEAST_VOTERS
                        && stateCache.now().vms().values().stream()
                                .anyMatch(vm ->
                                        vm.rules() != null && stateCache.now().failsOver(vm))));
    }

    /** Records that the host's lease is valid until at least {@code untilNs}. */
    public synchronized void confirmedUntil(long untilNs) {
        core.confirmed(untilNs);
        sendDeadline();
    }

    /** Disarms the fence for {@code time}, for a planned outage of the majority. */
    public CompletionStage<Void> rest(Duration time) {
        disarmedUntilNs = nowNs() + time.toNanos();
        return CompletableFuture.runAsync(() -> update(false), lane);
    }

    synchronized boolean isArmed() {
        return core.isArmed();
    }

    synchronized boolean allows() {
        return core.allows(nowNs());
    }

    private synchronized CompletionStage<Void> sendDeadline() {
        return workers.fence(core.deadlineNs());
    }

    private synchronized Optional<Boolean> next(boolean wanted) {
        core.leaseLasts(ClusterSetting.LEASE.ms(stateCache.now()));
        return core.next(wanted && !closing, nowNs());
    }

    private void update(boolean wanted) {
        next(wanted).ifPresent(fenced -> write(fenced).toCompletableFuture().join());
    }

    private CompletionStage<Void> write(boolean fenced) {
        return (fenced ? sendDeadline() : CompletableFuture.<Void>completedStage(null))
                .thenCompose(armed -> stateCache.change(
                        "recording the state of the failover fence",
                        state -> FenceCore.change(state, host, fenced && !closing)))
                .thenCompose(this::written);
    }

    private synchronized CompletionStage<Void> written(boolean fenced) {
        if (!fenced || !closing) {
            core.written(fenced);
        }
        return sendDeadline();
    }

    /** Disarms the fence, so that the VMs keep running after the node stops. This needs a majority of the voters. */
    @Override
    public void close() {
        closing = true;
        lane.shutdownNow();
        try {
            if (isArmed()) {
                write(false).toCompletableFuture().get(CLOSE_S, TimeUnit.SECONDS);
            }
        } catch (ExecutionException | TimeoutException e) {
            LOG.warn("cannot reach a majority of the voters to record this node's shutdown: VMs that can fail"
                    + " over will be killed when its lease expires");
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
