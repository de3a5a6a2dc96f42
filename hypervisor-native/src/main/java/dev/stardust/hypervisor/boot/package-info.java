/**
 * Boot loading for guests: Linux, PVH, ELF, Multiboot and BIOS boot, ISO image parsing, and ACPI tables.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.boot;
