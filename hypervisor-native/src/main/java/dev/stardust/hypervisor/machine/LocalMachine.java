package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;

/**
 * A virtual machine whose guest memory is accessible from this process, as snapshots and migrations require. The
 * methods are synchronous. Calls that use guest memory must return before {@link #destroy()} is called, and fail if
 * they start after it.
 */
public interface LocalMachine extends Machine {
    /** Returns the current status without waiting. */
    MachineStatus statusNow();

    /**
     * Returns guest RAM as this process sees it. Guest writes since the last {@link #collectDirty} or {@link #pause}
     * may be missing. The memory must not be used after {@link #destroy()}, which unmaps it.
     */
    GuestMemory memory();

    /**
     * Returns the RAM of a machine that has not run yet, for writing. The caller reports the written pages to {@link
     * #filled}. A clone keeps sharing all other pages with its base.
     */
    default GuestMemory memoryToFill() {
        return memory();
    }

    /**
     * {@linkplain GuestMemory#beginAs Maps a file} as the initial RAM content. The machine must not have run and must
     * not be a clone.
     *
     * @throws MachineException if that is unsupported, for example because another process maps the RAM
     */
    default void beginAs(int fd) {
        throw new MachineException("machine " + name() + " does not support mapping a file as its initial memory");
    }

    /** Reports that these pages of {@link #memoryToFill} have been written. */
    default void filled(long firstPage, long count) {}

    /**
     * Restores a saved state into an identically configured machine that has not run. The caller provides the memory
     * and disk contents before resuming it. Afterwards the machine is PAUSED, which lets a restarted node distinguish
     * it from a machine that is still being received.
     *
     * @throws MachineException if the state is corrupt, or was saved with another machine configuration or an
     *     incompatible CPU
     */
    void restoreState(MachineState state);

    /**
     * Pauses the machine and saves its state, keeping the downtime as short as possible.
     *
     * @param paused called as soon as the guest is paused
     * @param meanwhile called next if saving the state is slow. It may collect dirty pages, although more may
     *     follow. Other operations wait for it
     */
    default MachineState pauseAndSave(Runnable paused, Runnable meanwhile) {
        pause().toCompletableFuture().join();
        paused.run();
        return saveState().toCompletableFuture().join();
    }

    /**
     * Prepares for an upcoming restore by doing the work that does not need the state. Fails if a restore would be
     * impossible.
     */
    default void expectState() {}

    /** Combines {@link #restoreState} and {@link #resume}. If this fails, the guest may already have run. */
    default void restoreAndResume(MachineState state) {
        restoreState(state);
        resume().toCompletableFuture().join();
    }

    /**
     * Starts tracking the pages that the guest and the devices write. This can take several milliseconds, so call it
     * while the guest runs.
     */
    void startDirtyLog();

    /**
     * Like {@link #startDirtyLog}, but returns sooner if this process must copy the guest's earlier writes from another.
     * Until the next pause, the caller must then {@link #load} a page before it reads that page from {@link #memory}.
     */
    default void startDirtyLogLazily() {
        startDirtyLog();
    }

    /** Makes these pages readable after {@link #startDirtyLogLazily}. */
    default void load(long firstPage, long count) {}

    /** Stops dirty page tracking and discards uncollected entries. */
    void stopDirtyLog();

    /** Whether dirty pages are found by hashing. The final round then reports every touched page. */
    default boolean logsByHash() {
        return false;
    }

    /**
     * Adds to {@code into} the pages that may have been written since the last call, or since tracking started. The
     * guest may keep running. A concurrent write is reported by this call or a later one, at the latest by the call
     * made after the pause. Read the pages only after this method returns.
     */
    void collectDirty(DirtyBitmap into);
}
