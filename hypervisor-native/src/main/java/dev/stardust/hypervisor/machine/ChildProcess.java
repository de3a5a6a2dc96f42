package dev.stardust.hypervisor.machine;

/** A machine that runs in a child process of its worker. Internal: not part of the supported API. */
public interface ChildProcess {
    /** Returns the pid of the process. The machine must have started. */
    long processId();
}
