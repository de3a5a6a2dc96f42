package dev.stardust.hypervisor.boot;

import java.util.List;

/**
 * Serialized ACPI tables, with the relocation data needed to move them to another address. Offsets are bytes from the
 * start of {@code tables}.
 *
 * @param tables all tables except the root pointer, concatenated
 * @param rsdp the root pointer
 * @param pointers the positions of the pointers between tables
 * @param pointing the tables that contain pointers, whose checksums depend on the address
 */
record AcpiImage(byte[] tables, byte[] rsdp, List<Pointer> pointers, List<Range> pointing) {
    /** The position of a little-endian address within the ACPI tables. */
    record Pointer(int offset, int bytes) {}

    /** The position and size of one ACPI table. */
    record Range(int offset, int bytes) {}
}
