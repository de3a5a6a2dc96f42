package dev.stardust.vm.driver;

/** A property that only some {@link Driver}s have. */
public enum Capability {
    /** A machine's memory can be saved, which memory snapshots and live migration need. */
    SAVE_MEMORY,
    /** The workload runs on the host's kernel, which mounts its disks. It has no virtual hardware. */
    HOST_KERNEL,
    /** The driver provides NAT and published ports itself, so the host creates no interface for them. */
    USER_NETWORK,
    /** Network interfaces can have a bandwidth limit. */
    NETWORK_LIMITS,
    /** Machines can have a vsock device, which then also carries the guest agent's connection. */
    VSOCK,
    /** Every machine has a port for the guest agent, even if its guest has no agent. */
    AGENT_PORT,
    /** Each machine runs in a child process of its worker. */
    CHILD_PROCESS,
    /** A saved device state can exceed one chunk, and is stored as a manifest. */
    LARGE_STATE,
    /** A guest can be paused. */
    PAUSE,
    /** A guest can be saved to disk and continued in a new machine. */
    SLEEP,
    /** A pause syncs the disks, so flushing them earlier shortens it. */
    SYNC_ON_PAUSE,
    /** An incoming machine can map the memory that an earlier migration left on the host. */
    REUSE_MEMORY
}
