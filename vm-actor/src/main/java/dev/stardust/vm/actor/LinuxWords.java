package dev.stardust.vm.actor;

import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.start.KernelCommandLine;

/**
 * Builds the kernel command line of a Linux guest that boots from an image. The guest agent's parameters are described
 * in docs/internals/formats-agent.md.
 */
public final class LinuxWords {
    private LinuxWords() {}

    /**
     * Returns the kernel command line of a VM.
     *
     * @param address the guest's address, gateway and name server on its first interface, "dhcp", or null if
     *     it has no network
     */
    public static String of(ResolvedSpec spec, String address) {
        return KernelCommandLine.of(spec, address);
    }
}
