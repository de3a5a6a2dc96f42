package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.util.OptionalLong;

/** What a system tells of its machine and its processes. */
public interface HostFacts {
    /** This host's. */
    HostFacts HERE = HostSystem.IS_LINUX ? new LinuxFacts() : new JavaFacts();

    /** Another one after the machine was started anew; on Linux the same for all processes until then. */
    String bootId() throws IOException;

    long memoryMib() throws IOException;

    /** The same on machines whose processors are alike. */
    String processor() throws IOException;

    /** Tells a process from a later one of that pid; empty if there is none, or it is dead and only waits for its parent. */
    OptionalLong startOf(long pid);
}
