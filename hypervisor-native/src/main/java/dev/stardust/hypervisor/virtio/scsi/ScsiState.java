package dev.stardust.hypervisor.virtio.scsi;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * The saved state of a SCSI CD drive. The format is in {@code docs/internals/formats-virtio.md}.
 *
 * @param cdbSize the CDB size in bytes that the driver selected
 * @param senseSize the sense data size in bytes that the driver selected
 * @param attention the pending unit attention, a {@link Sense} value
 * @param blocks the disc size in blocks
 */
record ScsiState(int cdbSize, int senseSize, int attention, long blocks) {
    private static final int VERSION = 1;
    private static final int SIZE = 24;

    byte[] toBytes() {
        return ByteBuffer.allocate(SIZE)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(VERSION)
                .putInt(cdbSize)
                .putInt(senseSize)
                .putInt(attention)
                .putLong(blocks)
                .array();
    }

    static ScsiState parse(byte[] bytes) {
        ByteBuffer in = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        require(bytes.length >= Integer.BYTES, "it has an invalid length of " + bytes.length + " bytes");
        int version = in.getInt();
        require(
                version == VERSION,
                "its version is " + version + ", but this Stardust release supports only version " + VERSION);
        require(bytes.length == SIZE, "it has an invalid length of " + bytes.length + " bytes");
        ScsiState state = new ScsiState(in.getInt(), in.getInt(), in.getInt(), in.getLong());
        require(ScsiConfig.allows(state.senseSize, state.cdbSize), "its sizes are invalid: " + state);
        boolean known = state.attention == Sense.NONE || state.attention == Sense.POWER_ON_OR_RESET;
        require(known, "its unit attention code " + state.attention + " is invalid");
        return state;
    }

    private static void require(boolean condition, String reason) {
        if (!condition) {
            throw new IllegalArgumentException("the saved state of a SCSI CD cannot be read: " + reason);
        }
    }
}
