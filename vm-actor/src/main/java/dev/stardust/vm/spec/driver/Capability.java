package dev.stardust.vm.spec.driver;

/** A property that only some drivers declare in their {@link DriverProfile}. */
public enum Capability {
    /** A machine's memory can be saved, which memory snapshots and live migration need. */
    SAVE_MEMORY,
    /** A machine boots a kernel, which its image or the cluster must supply. */
    BOOTS_KERNEL,

    /** The guest gets its disks as block devices: it must be able to mount them, and it can write any block. */
    RAW_DISKS,

    /** A guest's disks boot unchanged under every other driver with this capability. */
    PORTABLE_DISKS,

    /** A running machine can gain and lose vCPUs, memory and devices. */
    HOTPLUG,

    /** The worker itself connects to the sockets of passt and virtiofsd, which only a dedicated worker may do. */
    WORKER_CONNECTS,

    /** A host that can use the driver lists it under {@code hypervisors} in its entry. */
    LISTED_BY_HOSTS,
    /** The driver provides NAT and published ports itself, so the host creates no interface for them. */
    USER_NETWORK,
    /** A guest on the cluster network takes a veth as its interface, so it needs no tap. */
    TAKES_VETH,
    /** Network interfaces can have a bandwidth limit. */
    NETWORK_LIMITS,
    /** Machines can have a vsock device, which then also carries the guest agent's connection. */
    VSOCK,
    /** Every machine has a port for the guest agent, even if its guest has no agent. */
    AGENT_PORT,
    /** Each machine runs in a child process of its worker. */
    CHILD_PROCESS,
    /** A saved device state is always stored as a manifest. */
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
