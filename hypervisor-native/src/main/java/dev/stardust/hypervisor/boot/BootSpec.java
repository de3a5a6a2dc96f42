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
        /** A bzImage by Linux's 64-bit boot protocol. */
        LINUX,
        /** An ELF64 file by the 32-bit entry that its PVH note names. */
        PVH,
        /** An ELF64 file by its entry, in long mode, as Linux's 64-bit boot protocol enters it. */
        ELF64,
        /** A file with a Multiboot header, by version 2 of Multiboot if it has that one. */
        MULTIBOOT,
        /** The image of a PC's BIOS, which finds what to boot on the machine's disks; see {@link BiosBoot}. */
        BIOS
    }
}
