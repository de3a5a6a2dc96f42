package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.util.OptionalLong;

/** Provides information about the host and its processes: boot id, memory size, CPU model and process start times. */
public interface HostFacts {
    /** The implementation for this host. */
    HostFacts HERE = HostSystem.IS_LINUX ? new LinuxFacts() : new JavaFacts();

    /** Returns an id that changes when the host reboots. On Linux it is the same for all processes until then. */
    String bootId() throws IOException;

    long memoryMib() throws IOException;

    /** Returns a description of the CPU model, which is equal on hosts with the same CPU. */
    String processor() throws IOException;

    /**
     * Returns a process's start time, which distinguishes it from a later process with the same pid. Empty if the
     * process does not exist or is a zombie.
     */
    OptionalLong startOf(long pid);

    /** Returns a share of this host's memory in MiB, or 0 if the memory is unknown. */
    static long memoryShareMib(int divisor) {
        try {
            return HERE.memoryMib() / divisor;
        } catch (IOException e) {
            return 0;
        }
    }
}
