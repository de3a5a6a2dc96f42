package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The lifecycle state machine of a VM in this process, shared by all hypervisor backends. It tracks the phase, notifies
 * a listener of changes in order, and runs operations one at a time. Operations run on a per-machine thread that exits
 * when idle. Thread-safe.
 */
public final class MachineLife {
    /** The end reason of a machine that was stopped on request. */
    public static final String DESTROYED = "destroyed";

    private static final Logger LOG = LoggerFactory.getLogger(MachineLife.class);
    private static final long IDLE_THREAD_MS = 2_000;

    private final String name;
    private final MachineListener listener;
    private final LongSupplier exits;
    private final ThreadPoolExecutor executor;

    private final Object phaseLock = new Object();
    private Phase phase = Phase.CREATED;
    private String reason = "";
    private long startedNs;
    private boolean started;

    /** The user-readable reason why a running guest is blocked, or empty. */
    private String waitsFor = "";

    /** Held during each operation, so that operations never interleave. Guards the fields below. */
    private final Object operation = new Object();

    private boolean bootable;
    private boolean destroyed;

    /**
     * Creates the lifecycle of a new machine.
     *
     * @param bootable whether the machine can run without restoring a state
     * @param exits supplies the number of VM exits so far
     */
    public MachineLife(String name, boolean bootable, LongSupplier exits, MachineListener listener) {
        this.name = name;
        this.exits = exits;
        this.bootable = bootable;
        this.listener = listener;
        executor = new ThreadPoolExecutor(
                1, 1, IDLE_THREAD_MS, TimeUnit.MILLISECONDS, new LinkedBlockingQueue<>(), work -> {
                    Thread thread = new Thread(work, "machine-" + name);
                    thread.setDaemon(true);
                    return thread;
                });
        executor.allowCoreThreadTimeOut(true);
        executor.prestartCoreThread(); // The thread starts while the machine is being created.
    }

    /** Runs an operation on the machine's thread. The operation fails if the machine was destroyed. */
    public <T> CompletionStage<T> submit(String what, Supplier<T> work) {
        return queue(executor, () -> operate(what, work));
    }

    /** Like {@link #submit}, for an operation without a result. */
    public CompletionStage<Void> submit(String what, Runnable work) {
        return submit(what, () -> {
            work.run();
            return null;
        });
    }

    /**
     * Destroys the machine on its thread. {@code halt} stops execution, and {@code free} releases the resources. Later
     * calls do nothing.
     */
    public CompletionStage<Void> destroy(Runnable halt, Runnable free) {
        return queue(
                executor,
                () -> exclusively("destroy", () -> {
                    if (!destroyed) {
                        destroyed = true;
                        halt.run();
                        end(Phase.ENDED, DESTROYED);
                        free.run();
                    }
                    return null;
                }));
    }

    private static <T> CompletionStage<T> queue(ExecutorService executor, Supplier<T> work) {
        CompletableFuture<T> done = new CompletableFuture<>();
        executor.execute(() -> {
            try {
                done.complete(work.get());
            } catch (MachineException e) {
                done.completeExceptionally(e);
            }
        });
        return done;
    }

    /**
     * Runs an operation on the calling thread.
     *
     * @throws MachineException if the operation fails or the machine was destroyed
     */
    public <T> T operate(String what, Supplier<T> work) {
        return exclusively(what, () -> {
            if (destroyed) {
                throw new MachineException("it was destroyed");
            }
            return work.get();
        });
    }

    /** Runs an operation without a result on the calling thread. */
    public void operate(String what, Runnable work) {
        operate(what, () -> {
            work.run();
            return null;
        });
    }

    private <T> T exclusively(String what, Supplier<T> work) {
        synchronized (operation) {
            try {
                return work.get();
            } catch (RuntimeException | Error e) {
                throw new MachineException("cannot " + what + " machine " + name + ": " + e.getMessage(), e);
            }
        }
    }

    /** Returns the current status. */
    public MachineStatus status() {
        synchronized (phaseLock) {
            long uptimeMs = started ? TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startedNs) : 0;
            return new MachineStatus(phase, reason, uptimeMs, exits.getAsLong());
        }
    }

    public boolean running() {
        synchronized (phaseLock) {
            return phase == Phase.RUNNING;
        }
    }

    /** Returns whether the machine has ever run. */
    public boolean started() {
        synchronized (phaseLock) {
            return started;
        }
    }

    /**
     * Returns whether the machine still needs to be resumed, and throws if it cannot be. Call this within an operation.
     */
    public boolean mustRun() {
        synchronized (phaseLock) {
            requireNotOver();
            if (!bootable) {
                throw new MachineException("it has no kernel, and no state was restored");
            }
            return phase != Phase.RUNNING;
        }
    }

    /** Enters the RUNNING phase. Throws if the machine has ended or failed. */
    public void runs() {
        synchronized (phaseLock) {
            requireNotOver();
            if (!started) {
                started = true;
                startedNs = System.nanoTime();
            }
            enter(Phase.RUNNING, waitsFor);
        }
    }

    /**
     * Sets the reason why the guest is blocked, or clears it with an empty string. The status shows it while the
     * machine is running.
     */
    public void waitsFor(String what) {
        synchronized (phaseLock) {
            waitsFor = what;
            if (phase == Phase.RUNNING) {
                enter(Phase.RUNNING, waitsFor);
            }
        }
    }

    /** Returns whether the machine still needs to be paused, and throws if it cannot be. */
    public boolean mustPause() {
        synchronized (phaseLock) {
            requireNotOver();
            if (phase == Phase.CREATED) {
                throw new MachineException("it has not been started");
            }
            return phase != Phase.PAUSED;
        }
    }

    /** Enters the PAUSED phase. Throws if the machine has ended or failed. */
    public void paused() {
        synchronized (phaseLock) {
            requireNotOver();
            enter(Phase.PAUSED, "");
        }
    }

    /** Throws unless a state can be restored into this machine. */
    public void requireNew() {
        require(Phase.CREATED, "has run already, and a saved state can be restored only into a new machine");
        if (bootable) {
            throw new MachineException(
                    "it has a kernel to boot. To restore a saved state, create the machine without a kernel");
        }
    }

    /** Records that a state was restored, so the machine can be resumed. Call this within an operation. */
    public void restored() {
        paused();
        bootable = true;
    }

    /**
     * Records that the guest ended or failed. Only the first call has an effect. May be called while an operation is
     * running.
     */
    public void end(Phase how, String why) {
        synchronized (phaseLock) {
            if (phase != Phase.ENDED && phase != Phase.FAILED) {
                enter(how, why);
            }
        }
    }

    /** Throws if the machine is not in the wanted phase. {@code otherwise} completes the message "it ...". */
    public void require(Phase wanted, String otherwise) {
        synchronized (phaseLock) {
            if (phase != wanted) {
                requireNotOver();
                throw new MachineException("it " + otherwise);
            }
        }
    }

    private void requireNotOver() {
        if (phase == Phase.ENDED || phase == Phase.FAILED) {
            throw new MachineException("it has " + (phase == Phase.ENDED ? "ended: " : "failed: ") + reason);
        }
    }

    /**
     * Changes the phase and queues the listener's notification. The caller holds the phase lock, which keeps
     * notifications in order.
     */
    private void enter(Phase next, String why) {
        phase = next;
        reason = why;
        MachineStatus status = status();
        executor.execute(() -> {
            try {
                listener.phaseChanged(status);
            } catch (RuntimeException e) {
                LOG.error("the listener of machine {} failed while handling status {}", name, status, e);
            }
        });
    }
}
