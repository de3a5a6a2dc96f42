package dev.stardust.vm.worker.client;

/** The node's handle on a worker's process or thread. It works even if the worker does not respond. */
public interface RunningWorker {
    /** Returns the id of the process that contains the worker. */
    long pid();

    boolean isAlive();

    /** Kills the worker, and with it its VMs. */
    void kill();

    /** Returns how the worker exited, as text that follows "died". Empty if unknown. */
    String end();
}
