package dev.stardust.scheduler.host;

import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.hypervisor.libc.DeadManTimer;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.scheduler.placement.FenceCore;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.worker.Workers;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.IntSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Has the workers of a host's guarded VMs end with its lease: the thread around {@link FenceCore}. */
public final class Fence implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Fence.class);
    private static final long LOOK_MS = 500;
    private static final long CLOSE_S = 3;

    /** With fewer no majority is left when one dies: to end VMs would gain nothing. */
    public static final int LEAST_VOTERS = 3;

    private final String host;
    private final Catalog catalog;
    private final Workers workers;
    private final FenceCore core = new FenceCore();
    private final ScheduledExecutorService thread = Daemons.one("fence");
    private volatile boolean closing;
    private volatile long restsUntilNs;

    /** One that is not armed. Workers hear that with the first lease, by when the registry says so too. */
    public Fence(String host, Catalog catalog, Workers workers) {
        this.host = host;
        this.catalog = catalog;
        this.workers = workers;
    }

    /** The clock that leases are to be counted by. */
    public static long nowNs() {
        return HostSystem.IS_LINUX ? DeadManTimer.nowNs() : System.nanoTime();
    }

    /** From now on it is armed while that is of use. */
    public void watch(IntSupplier voters) {
        Daemons.every(
                thread,
                LOOK_MS,
                "the fence",
                () -> look(nowNs() > restsUntilNs
                        && voters.getAsInt() >= LEAST_VOTERS
                        && catalog.now().vms().values().stream().anyMatch(vm -> vm.rules() != null && vm.failsOver())));
    }

    /** The host's lease lives at least until then. */
    public synchronized void confirmedUntil(long untilNs) {
        core.confirmed(untilNs);
        tell();
    }

    /** Disarms it for a while, in which the majority may be away on purpose. */
    public CompletionStage<Void> rest(Duration time) {
        restsUntilNs = nowNs() + time.toNanos();
        return CompletableFuture.runAsync(() -> look(false), thread);
    }

    synchronized boolean isArmed() {
        return core.isArmed();
    }

    synchronized boolean allows() {
        return core.allows(nowNs());
    }

    private synchronized CompletionStage<Void> tell() {
        return workers.fence(core.deadlineNs());
    }

    private synchronized Optional<Boolean> next(boolean wanted) {
        return core.next(wanted && !closing, nowNs());
    }

    private void look(boolean wanted) {
        next(wanted).ifPresent(fenced -> write(fenced).toCompletableFuture().join());
    }

    private CompletionStage<Void> write(boolean fenced) {
        return (fenced ? tell() : CompletableFuture.<Void>completedStage(null))
                .thenCompose(armed -> catalog.change(
                        "telling of the fence", picture -> FenceCore.change(picture, host, fenced && !closing)))
                .thenCompose(this::written);
    }

    private synchronized CompletionStage<Void> written(boolean fenced) {
        if (!fenced || !closing) {
            core.written(fenced);
        }
        return tell();
    }

    /** The VMs of a node that is stopped run on, if a majority hears of it. */
    @Override
    public void close() {
        closing = true;
        thread.shutdownNow();
        try {
            if (isArmed()) {
                write(false).toCompletableFuture().get(CLOSE_S, TimeUnit.SECONDS);
            }
        } catch (ExecutionException | TimeoutException e) {
            LOG.warn("no majority has heard that this node stops: VMs that other hosts may start end with its lease");
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
