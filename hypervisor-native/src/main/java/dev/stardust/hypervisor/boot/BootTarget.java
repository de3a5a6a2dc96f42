package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.memory.GuestMemory;

/**
 * The machine that a kernel is loaded into.
 *
 * @param memory its RAM, zeroed except for the ACPI tables; entirely zeroed with a BIOS, which installs the tables
 *     itself
 * @param rsdpAddress guest-physical address of the ACPI root pointer, or 0 for none
 * @param bareWords the arguments appended to a bare kernel's command line; see {@link CommandLine}
 */
public record BootTarget(GuestMemory memory, long rsdpAddress, String bareWords) {}
