/** Boot loading for guests: Linux, PVH, ELF, Multiboot and BIOS boot, ISO image parsing, and ACPI tables. */
package dev.stardust.hypervisor.boot;
