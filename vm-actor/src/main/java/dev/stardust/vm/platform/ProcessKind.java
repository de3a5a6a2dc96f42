package dev.stardust.vm.platform;

/** The processes in which code can run. */
public enum ProcessKind {
    /** The node process. The CLI also uses some of this code. */
    NODE,
    /** The confined process that runs machines. */
    WORKER,
    /** Shared code, such as requests and file formats. It depends only on other shared code. */
    BOTH
}
