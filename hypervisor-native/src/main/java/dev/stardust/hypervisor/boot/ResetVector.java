package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.platform.PowerController;

/**
 * Writes a real-mode stub at the firmware entry point 0xffff0 that asks the power controller for a reset. Linux reboots
 * by jumping there if it finds neither fixed ACPI hardware nor EFI, as in a machine without a BIOS
 * (arch/x86/kernel/reboot.c, {@code reboot_init} and {@code BOOT_BIOS}).
 */
final class ResetVector {
    static final int ADDRESS = 0xffff0;

    private static final int PORT = PowerController.BASE + PowerController.RESET;

    private static final byte[] CODE = {
        (byte) 0xb0,
        PowerController.RESET_VALUE, // mov $RESET_VALUE, %al
        (byte) 0xba,
        (byte) PORT,
        (byte) (PORT >> 8), // mov $PORT, %dx
        (byte) 0xee, // out %al, (%dx)
        (byte) 0xf4, // hlt
        (byte) 0xeb,
        (byte) 0xfd // jmp to the hlt
    };

    private ResetVector() {}

    static void write(GuestMemory memory) {
        memory.write(ADDRESS, CODE);
    }
}
