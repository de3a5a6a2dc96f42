package dev.stardust.hypervisor.virtio.balloon;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * The saved state of a memory balloon device. The format is in {@code docs/internals/formats-virtio.md}. A partly
 * processed request is not saved: it is still pending in its queue and is processed again from the start.
 */
record BalloonState(int numPages, int actual, int poisonVal) {
    static final int SIZE = 4 * Integer.BYTES;

    private static final int VERSION = 1;

    byte[] toBytes() {
        return ByteBuffer.allocate(SIZE)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(VERSION)
                .putInt(numPages)
                .putInt(actual)
                .putInt(poisonVal)
                .array();
    }

    /**
     * Parses a saved state.
     *
     * @param ramPages the machine's RAM in pages
     * @throws IllegalArgumentException if the state is invalid or comes from a machine with more RAM
     */
    static BalloonState parse(byte[] bytes, long ramPages) {
        if (bytes.length != SIZE) {
            throw new IllegalArgumentException(
                    "the saved balloon state must have " + SIZE + " bytes, not " + bytes.length);
        }
        ByteBuffer in = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        int version = in.getInt();
        if (version != VERSION) {
            throw new IllegalArgumentException("the saved balloon state has version " + version
                    + ", but this Stardust release supports only version " + VERSION);
        }
        BalloonState state = new BalloonState(in.getInt(), in.getInt(), in.getInt());
        if (Integer.toUnsignedLong(state.numPages) > ramPages) {
            throw new IllegalArgumentException("the saved balloon target is " + Integer.toUnsignedString(state.numPages)
                    + " pages, but this VM has only " + ramPages);
        }
        return state;
    }
}
