package dev.stardust.vm.worker.protocol;

/**
 * The worker operations for VMs that pause and sleep. The files are those of {@link MoveOps}, but they are written in
 * one pass and without a second copy in memory.
 */
public final class SleepOps {
    /** Pauses the guest. Unlike a pause for a snapshot, it needs no memory. */
    public static final String SUSPEND = "sleep.suspend";

    /** Takes {@link MoveOps.Location}, and writes the files of a suspended guest. */
    public static final String SAVE = "sleep.save";

    /** Takes {@link MoveOps.Location}, and loads the files into a new machine. Its base replaces the RAM's file. */
    public static final String LOAD = "sleep.load";

    /** Makes QEMU stop listening on the published ports. */
    public static final String CLOSE_PORTS = "sleep.closePorts";

    public static final String OPEN_PORTS = "sleep.openPorts";

    /** Returns the following metrics as the host measures them. The first two have the guest agent's names. */
    public static final String ACTIVITY = "sleep.activity";

    public static final String BUSY_MS = "cpu_busy_ms";
    public static final String SENT_BYTES = "network_sent_bytes";

    /** The time that the machine's threads have waited for a CPU. */
    public static final String WAITING_MS = "cpu_waiting_ms";

    /** An argument of {@link #ACTIVITY}. If true, the devices are not queried, and {@link #SENT_BYTES} is 0. */
    public static final String ONLY_CPU = "onlyCpu";

    private SleepOps() {}
}
