package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.memory.GuestMemory;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/**
 * Builds the kernel command line and writes it, NUL-terminated, at 0x20000.
 *
 * <p>A normal kernel gets exactly the user's command line. A "bare" kernel has no ACPI parser and cannot discover its
 * devices and clock. It identifies itself with an empty ELF note of owner {@code Stardust} and type 1, and gets
 * additional arguments that describe them.
 */
final class CommandLine {
    static final long ADDRESS = 0x20000;

    /** Linux's limit on x86, excluding the NUL. */
    static final int MAX_BYTES = 2047;

    private static final String BARE_OWNER = "Stardust";
    private static final int BARE_TYPE = 1;

    private CommandLine() {}

    /** Returns whether the kernel has the ELF note that marks it as bare. */
    static boolean isBare(Elf64 kernel) {
        return kernel.note(BARE_OWNER, BARE_TYPE) != null;
    }

    /** Returns the command line for an ELF kernel. */
    static String of(Elf64 kernel, BootSpec spec, BootTarget target) {
        return isBare(kernel) ? (spec.commandLine() + " " + target.bareWords()).strip() : spec.commandLine();
    }

    /**
     * Writes a command line.
     *
     * @param maxBytes most bytes that the kernel takes
     * @throws BootException if it is too long or not printable ASCII
     */
    static void write(GuestMemory memory, String text, int maxBytes) {
        if (text.length() > maxBytes) {
            throw new BootException("the kernel command line has " + text.length()
                    + " bytes, including the arguments that Stardust adds, but the kernel accepts at most " + maxBytes);
        }
        if (text.chars().anyMatch(c -> c < 0x20 || c > 0x7e)) {
            throw new BootException("the kernel command line contains a character that is not printable ASCII");
        }
        byte[] bytes = text.getBytes(StandardCharsets.US_ASCII);
        memory.write(ADDRESS, Arrays.copyOf(bytes, bytes.length + 1));
    }
}
