package dev.stardust.hypervisor.boot;

import java.nio.file.Path;
import java.util.List;

/**
 * The boot configuration of a machine: kernel, initrd, command line and boot protocol.
 *
 * @param kernel the kernel or BIOS file
 * @param initrd the initial RAM disk, or null
 * @param commandLine the kernel command line, in printable ASCII
 * @param protocol the boot protocol
 * @param modules the Multiboot modules; must be empty for other kernels
 */
public record BootSpec(Path kernel, Path initrd, String commandLine, Protocol protocol, List<BootModule> modules) {
    public BootSpec {
        modules = List.copyOf(modules);
    }

    /** Creates a boot configuration without modules. */
    public BootSpec(Path kernel, Path initrd, String commandLine, Protocol protocol) {
        this(kernel, initrd, commandLine, protocol, List.of());
    }

    /** Returns a configuration without an initrd, with the protocol detected from the kernel. */
    public static BootSpec of(Path kernel, String commandLine) {
        return new BootSpec(kernel, null, commandLine, Protocol.AUTO);
    }

    /** The supported boot protocols. */
    public enum Protocol {
        /**
         * Detects the protocol from the file: {@link #LINUX} for a bzImage, {@link #MULTIBOOT} for a Multiboot header,
         * {@link #PVH} for an ELF file with a PVH note, and {@link #ELF64} for other ELF files and bare kernels (see
         * {@link CommandLine}).
         */
        AUTO,
        /** Boots a bzImage with Linux's 64-bit boot protocol. */
        LINUX,
        /** Boots an ELF64 file at the 32-bit entry point in its PVH note. */
        PVH,
        /** Boots an ELF64 file at its ELF entry point, in the long mode state of Linux's 64-bit boot protocol. */
        ELF64,
        /** Boots a Multiboot kernel, preferring Multiboot 2 if the file has both headers. */
        MULTIBOOT,
        /** Boots a PC BIOS image, which then boots from the machine's disks; see {@link BiosBoot}. */
        BIOS
    }
}
