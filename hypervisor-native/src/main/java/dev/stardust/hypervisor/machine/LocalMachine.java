package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;

/**
 * A machine whose guest's memory this process reaches. These calls are synchronous; those that touch memory must have
 * returned before {@link #destroy()} is called, except that they then fail when they come too late.
 */
public interface LocalMachine extends Machine {
    /** What the machine is doing, at once. */
    MachineStatus statusNow();

    /**
     * Guest RAM as this process sees it: what the guest wrote since the last {@link #collectDirty} or {@link #pause} may be
     * missing. It is unmapped by {@link #destroy()}: nobody may use it from then on.
     */
    GuestMemory memory();

    /** RAM of a machine that has not run, for who writes to it and says so to {@link #filled}: a clone goes on sharing all the rest. */
    default GuestMemory memoryToFill() {
        return memory();
    }

    /**
     * The RAM of a machine that has not run and is no clone {@linkplain GuestMemory#beginAs begins as} that file.
     *
     * @throws MachineException if it cannot, as where another process maps it
     */
    default void beginAs(int fd) {
        throw new MachineException("the memory of machine " + name() + " cannot begin as a file");
    }

    /** These pages of {@link #memoryToFill} have been written. */
    default void filled(long firstPage, long count) {}

    /**
     * Puts a saved state into a machine that was built alike and has not run. Memory and disks are brought by the caller,
     * before the machine is resumed. Afterwards the machine is PAUSED: whole, as if it had been paused here, which is how
     * a restarted node tells it from one that is still being received.
     *
     * @throws MachineException if the state is damaged, of another kind of machine or of another kind of CPU
     */
    void restoreState(MachineState state);

    /**
     * Pauses it and saves its state, in the shortest pause that it can.
     *
     * @param paused run as soon as the guest stands still
     * @param meanwhile run after that if the state takes long; it may collect written pages, of which more may follow.
     *     Other operations wait for it
     */
    default MachineState pauseAndSave(Runnable paused, Runnable meanwhile) {
        pause().toCompletableFuture().join();
        paused.run();
        return saveState().toCompletableFuture().join();
    }

    /** Does ahead what need not wait for the state that is about to come; fails if that could not be restored. */
    default void expectState() {}

    /** As {@link #restoreState} and {@link #resume}; the guest may have run when it fails. */
    default void restoreAndResume(MachineState state) {
        restoreState(state);
        resume().toCompletableFuture().join();
    }

    /** Starts noting the pages that the guest and the devices write. May take some ms: do it while the guest runs. */
    void startDirtyLog();

    /** Stops noting written pages and forgets those not yet collected. */
    void stopDirtyLog();

    /**
     * Adds the pages that may have been written since the last call, or since the log was started, to {@code into}. The
     * guest may run meanwhile: a page that it writes is in this collection or in a later one, and in the one that is made
     * when it is paused at the latest. Read pages only after this returns.
     */
    void collectDirty(DirtyBitmap into);
}
