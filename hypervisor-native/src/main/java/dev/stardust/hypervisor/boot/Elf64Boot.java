package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.memory.GuestMemory;

/**
 * Boots an ELF64 kernel, such as a vmlinux, at its ELF entry point. The entry state is that of Linux's 64-bit boot
 * protocol: long mode, with RSI pointing to the boot parameters.
 */
final class Elf64Boot {
    private Elf64Boot() {}

    static EntryState load(Elf64 kernel, BootSpec spec, BootTarget target) {
        GuestMemory memory = target.memory();
        kernel.copyTo(memory);
        CommandLine.write(memory, CommandLine.of(kernel, spec, target), CommandLine.MAX_BYTES);
        Initrd initrd = Initrd.load(spec.initrd(), memory, kernel.endAddress(), memory.lowBytes());
        BootParams.write(memory, BootParams.plainHeader(), initrd, target.rsdpAddress());
        return LongMode.prepare(memory, kernel.entry(), BootParams.ADDRESS);
    }
}
