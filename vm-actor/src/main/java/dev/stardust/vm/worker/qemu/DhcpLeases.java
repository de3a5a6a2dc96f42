package dev.stardust.vm.worker.qemu;

import java.nio.ByteBuffer;
import java.util.Arrays;

/**
 * The DHCP leases of QEMU's user network in a migration stream. A lease belongs to a MAC address, and a copy of a VM gets
 * a new one. Its DHCP client would be offered the next IP address, which no published port leads to. Each user network
 * has one guest, so its leases can always be dropped: the guest gets the first address again.
 */
final class DhcpLeases {
    /** {@code QEMU_VM_SECTION_FULL}, followed by the section's id, its name, its instance and its version. */
    private static final byte SECTION = 4;

    /** {@code QEMU_VM_SECTION_FOOTER}, followed by the section's id. */
    private static final byte FOOTER = 0x7e;

    private static final byte[] NAME = {5, 's', 'l', 'i', 'r', 'p'};
    private static final int VERSION = 4;

    private static final int NAME_AT = 1 + Integer.BYTES;
    private static final int VERSION_AT = NAME_AT + NAME.length + Integer.BYTES;

    /** After the end mark of an empty socket list and the next IP id. */
    private static final int LEASES_AT = VERSION_AT + Integer.BYTES + 1 + Short.BYTES;

    /** After 16 leases of 8 bytes. */
    private static final int FOOTER_AT = LEASES_AT + 16 * 8;

    private DhcpLeases() {}

    /** Clears the leases in place and returns the stream. A section with any other layout is left alone. */
    static byte[] clear(byte[] stream) {
        ByteBuffer bytes = ByteBuffer.wrap(stream);
        for (int at = 0; at + FOOTER_AT + Integer.BYTES < stream.length; at++) {
            if (stream[at] == SECTION
                    && stream[at + FOOTER_AT] == FOOTER
                    && Arrays.equals(stream, at + NAME_AT, at + NAME_AT + NAME.length, NAME, 0, NAME.length)
                    && bytes.getInt(at + VERSION_AT) == VERSION
                    && bytes.getInt(at + 1) == bytes.getInt(at + FOOTER_AT + 1)) {
                Arrays.fill(stream, at + LEASES_AT, at + FOOTER_AT, (byte) 0);
                // QEMU numbers the networks as they are created, so hot-unplug leaves gaps that a new QEMU lacks. The
                // section now holds nothing that a network needs, and the first network can load all of them.
                bytes.putInt(at + VERSION_AT - Integer.BYTES, 0);
            }
        }
        return stream;
    }
}
