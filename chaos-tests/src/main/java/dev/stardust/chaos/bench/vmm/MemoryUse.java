package dev.stardust.chaos.bench.vmm;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * The host memory used by a group of VMs.
 *
 * @param vms the number of VMs
 * @param processes the number of processes that run them
 * @param memory the memory of those processes, with the guest RAM selected
 * @param availableKib the drop in the host's available memory, including kernel memory and guest RAM
 */
public record MemoryUse(int vms, int processes, Smaps memory, long availableKib) {
    private static final Path MEMINFO = Path.of("/proc/meminfo");
    private static final String AVAILABLE = "MemAvailable:";

    /** The process memory per VM, without guest RAM. */
    double ownKib() {
        return (double) (memory.pssKib() - memory.selectedKib()) / vms;
    }

    double guestKib() {
        return (double) memory.selectedKib() / vms;
    }

    /** The drop in the host's available memory per VM, without guest RAM. */
    double machineKib() {
        return (double) (availableKib - memory.selectedKib()) / vms;
    }

    /** The host's current MemAvailable. */
    public static long availableNowKib() throws IOException {
        return availableKib(Files.readAllLines(MEMINFO));
    }

    static long availableKib(List<String> meminfo) {
        for (String line : meminfo) {
            if (line.startsWith(AVAILABLE)) {
                return Long.parseLong(line.replaceAll("\\D", ""));
            }
        }
        throw new IllegalArgumentException("/proc/meminfo has no " + AVAILABLE + " line");
    }
}
