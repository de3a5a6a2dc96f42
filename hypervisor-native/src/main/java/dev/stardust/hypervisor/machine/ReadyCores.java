package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.machine.MachineCore.Shape;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A warm pool that holds one pre-created KVM VM with RAM and vCPUs (a machine core), so that the next machine starts
 * faster. The core has the size and CPU model that were requested last. It is created after a delay, so that it does
 * not compete for CPU with the machine that is starting. Its RAM uses no host memory until it is written. Machines that
 * start from a base do not use the pool, because the base's file may be replaced in the meantime.
 */
public final class ReadyCores implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ReadyCores.class);
    private static final long IDLE_THREAD_MS = 2_000;

    private final long delayMs;
    private final ScheduledThreadPoolExecutor executor;
    private MachineCore ready;
    private Future<?> refill;
    private boolean closed;

    /**
     * Creates an empty pool.
     *
     * @param delayMs the delay between a request and the creation of the next core
     */
    public ReadyCores(long delayMs) {
        this.delayMs = delayMs;
        executor = new ScheduledThreadPoolExecutor(1, work -> {
            Thread thread = new Thread(work, "ready-cores");
            thread.setDaemon(true);
            return thread;
        });
        executor.setKeepAliveTime(IDLE_THREAD_MS, TimeUnit.MILLISECONDS);
        executor.allowCoreThreadTimeOut(true);
        executor.setRemoveOnCancelPolicy(true);
    }

    /**
     * Returns the pre-created core if it matches, or else a new one. The caller owns it. Throws like {@link
     * MachineCore#build}.
     */
    MachineCore take(Shape shape) {
        MachineCore core = shape.base() == null ? takeReady(shape) : null;
        return core == null ? MachineCore.build(shape) : core;
    }

    private synchronized MachineCore takeReady(Shape shape) {
        if (closed) {
            return null;
        }
        if (refill != null) {
            refill.cancel(false);
        }
        refill = executor.schedule(() -> makeReady(shape), delayMs, TimeUnit.MILLISECONDS);
        if (!isReady(shape)) {
            return null;
        }
        MachineCore core = ready;
        ready = null;
        return core;
    }

    synchronized boolean isReady(Shape shape) {
        return ready != null && ready.shape().equals(shape);
    }

    private void makeReady(Shape shape) {
        if (isReady(shape)) {
            return;
        }
        try {
            MachineCore core = MachineCore.build(shape);
            MachineCore other = replace(core);
            if (other != null) {
                other.close();
            }
        } catch (RuntimeException e) {
            LOG.debug("cannot pre-create a machine with {}: {}", shape, e.getMessage());
        }
    }

    /** Stores a new core. Returns the core that the caller must close, or null. */
    private synchronized MachineCore replace(MachineCore core) {
        if (closed) {
            return core;
        }
        MachineCore before = ready;
        ready = core;
        return before;
    }

    /** Releases the pre-created core and stops creating new ones. */
    @Override
    public void close() {
        MachineCore last;
        synchronized (this) {
            closed = true;
            last = ready;
            ready = null;
        }
        executor.shutdownNow();
        if (last != null) {
            last.close();
        }
    }
}
