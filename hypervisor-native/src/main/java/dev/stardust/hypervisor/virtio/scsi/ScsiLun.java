package dev.stardust.hypervisor.virtio.scsi;

import org.agrona.DirectBuffer;

/**
 * Decodes the 8-byte logical unit address in a virtio-scsi request (virtio 1.2, section 5.6.6.1): the byte 1, the
 * target, the LUN in flat format, and zeros.
 */
final class ScsiLun {
    static final int SIZE = 8;

    private ScsiLun() {}

    /** Returns whether the address selects the controller's only target. */
    static boolean isTarget(DirectBuffer bytes, int at) {
        return bytes.getByte(at) == 1 && bytes.getByte(at + 1) == 0;
    }

    /** Returns whether the address selects that target's only logical unit. */
    static boolean isUnit(DirectBuffer bytes, int at) {
        int addressMethod = bytes.getByte(at + 2) & 0xc0;
        return isTarget(bytes, at)
                && (addressMethod == 0 || addressMethod == 0x40)
                && (bytes.getByte(at + 2) & 0x3f) == 0
                && bytes.getByte(at + 3) == 0
                && bytes.getInt(at + 4) == 0;
    }
}
