package dev.stardust.vm.worker.client;

import dev.stardust.vm.platform.ProcessId;

/**
 * A worker that runs as a separate process.
 *
 * @param child the JVM's handle on it, or null if an earlier node process started it
 */
record WorkerChild(ProcessId process, Process child) implements RunningWorker {
    @Override
    public long pid() {
        return process.pid();
    }

    /** {@inheritDoc} A child of this JVM counts as alive until its exit status is available to {@link #end}. */
    @Override
    public boolean isAlive() {
        return child == null ? process.isAlive() : child.isAlive();
    }

    @Override
    public void kill() {
        process.kill();
    }

    @Override
    public String end() {
        if (child == null) {
            return "";
        }
        // As in a shell, a status above 128 is 128 plus the signal number.
        int status = child.exitValue();
        return status > 128 ? " of signal " + (status - 128) : " with exit status " + status;
    }
}
