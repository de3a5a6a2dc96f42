package dev.stardust.hypervisor.boot;

import java.nio.charset.StandardCharsets;
import java.util.List;

/**
 * The boot information passed to a Multiboot kernel, independent of the Multiboot version.
 *
 * @param commandLine printable ASCII
 * @param modules the loaded modules
 * @param memory the memory map
 * @param rsdp a copy of the ACPI root pointer, or empty
 * @param loadAddress the start address of the kernel image
 */
record MultibootInfo(
        String commandLine, List<Module> modules, List<MemoryMap.Range> memory, byte[] rsdp, long loadAddress) {
    /** The boot loader name reported to kernels. */
    static final String LOADER_NAME = "Stardust";

    private static final long HIGH = 1 << 20;
    private static final long MAX_LOW_KIB = 640;

    /**
     * A module in RAM.
     *
     * @param end the address after its last byte
     */
    record Module(long start, long end, String commandLine) {}

    /** Returns a copy with the loaded modules. */
    MultibootInfo with(List<Module> placed) {
        return new MultibootInfo(commandLine, placed, memory, rsdp, loadAddress);
    }

    /** Returns the KiB of RAM starting at address 0, at most 640. */
    int lowKib() {
        return (int) Math.min(MAX_LOW_KIB, ramFrom(0) >> 10);
    }

    /** Returns the KiB of RAM between 1 MiB and the first hole, capped to fit in 32 bits. */
    int highKib() {
        return (int) Math.min(0xffff_ffffL, ramFrom(HIGH) >> 10);
    }

    private long ramFrom(long address) {
        return memory.stream()
                .filter(range -> range.type() == MemoryMap.RAM
                        && range.start() <= address
                        && address - range.start() < range.sizeBytes())
                .mapToLong(range -> range.start() + range.sizeBytes() - address)
                .findFirst()
                .orElse(0);
    }

    /** Returns the total size of the module command lines, including their NULs. */
    int moduleTextBytes() {
        return modules.stream()
                .mapToInt(module -> terminated(module.commandLine()).length)
                .sum();
    }

    /** The bytes of a text and its NUL. */
    static byte[] terminated(String text) {
        return (text + "\0").getBytes(StandardCharsets.US_ASCII);
    }
}
