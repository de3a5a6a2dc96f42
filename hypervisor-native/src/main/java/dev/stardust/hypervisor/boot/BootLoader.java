package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.boot.BootSpec.Protocol;
import java.nio.file.Path;

/** Loads a kernel into a machine's memory, together with its initrd, modules and command line. */
public final class BootLoader {
    private BootLoader() {}

    /**
     * Loads a kernel or BIOS with the spec's boot protocol. {@link Protocol#AUTO} detects the protocol from the file.
     *
     * @return the initial registers of vCPU 0
     * @throws BootException if a file cannot be read, does not support the protocol, or does not fit in memory
     */
    public static EntryState load(BootSpec spec, BootTarget target) {
        try (BootFile kernel = BootFile.open("kernel", spec.kernel())) {
            if (!spec.modules().isEmpty()) {
                requireTakesModules(kernel);
            }
            EntryState entry =
                    switch (spec.protocol()) {
                        case AUTO -> loadByContent(kernel, spec, target);
                        case LINUX -> LinuxBoot.load(BzImage.parse(kernel), spec, target);
                        case PVH -> PvhBoot.load(Elf64.parse(kernel), spec, target);
                        case ELF64 -> Elf64Boot.load(Elf64.parse(kernel), spec, target);
                        case MULTIBOOT -> MultibootBoot.load(kernel, spec, target);
                        case BIOS -> BiosBoot.load(kernel, spec, target);
                    };
            if (spec.protocol() != Protocol.BIOS) {
                ResetVector.write(target.memory()); // A BIOS has its own reset vector.
            }
            return entry;
        }
    }

    private static EntryState loadByContent(BootFile kernel, BootSpec spec, BootTarget target) {
        if (BzImage.matches(kernel)) {
            return LinuxBoot.load(BzImage.parse(kernel), spec, target);
        }
        if (MultibootKernel.matches(kernel)) {
            return MultibootBoot.load(kernel, spec, target);
        }
        if (!Elf64.matches(kernel)) {
            throw new BootException(kernel.name()
                    + " has an unsupported format. Use a Linux bzImage (vmlinuz), a 64-bit ELF file (vmlinux) or"
                    + " a file with a Multiboot header");
        }
        Elf64 elf = Elf64.parse(kernel);
        // A bare kernel starts faster in long mode, because it has less to set up.
        boolean isPvh = PvhBoot.hasEntry(elf) && !CommandLine.isBare(elf);
        return isPvh ? PvhBoot.load(elf, spec, target) : Elf64Boot.load(elf, spec, target);
    }

    /** Throws a {@link BootException} unless the kernel accepts Multiboot modules. */
    public static void requireTakesModules(Path file) {
        try (BootFile kernel = BootFile.open("kernel", file)) {
            requireTakesModules(kernel);
        }
    }

    private static void requireTakesModules(BootFile kernel) {
        if (!MultibootKernel.matches(kernel)) {
            throw new BootException(kernel.name() + " has no Multiboot header, so it cannot load modules");
        }
    }
}
