package dev.stardust.hypervisor.machine;

/** A machine that runs in a child process of its worker. */
public interface ChildProcess {
    /** Returns the pid of the process. The machine must have started. */
    long processId();
}
