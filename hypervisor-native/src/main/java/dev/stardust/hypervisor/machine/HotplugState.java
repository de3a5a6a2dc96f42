package dev.stardust.hypervisor.machine;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.BitSet;

/**
 * The hotplug section of a saved state. The last three values are bit masks.
 *
 * @param insertedCpus the added vCPUs that the guest has not noticed yet
 */
record HotplugState(int maxCpus, int sockets, int headroomMib, int cpus, int slots, int insertedCpus) {
    static final int SIZE = 6 * Integer.BYTES;

    static HotplugState read(byte[] bytes) {
        ByteBuffer in = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
        return new HotplugState(in.getInt(), in.getInt(), in.getInt(), in.getInt(), in.getInt(), in.getInt());
    }

    byte[] toBytes() {
        return ByteBuffer.allocate(SIZE)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(maxCpus)
                .putInt(sockets)
                .putInt(headroomMib)
                .putInt(cpus)
                .putInt(slots)
                .putInt(insertedCpus)
                .array();
    }

    @Override
    public String toString() {
        return "vCPUs " + bits(cpus) + " of " + maxCpus + ", " + sockets + " sockets with " + headroomMib
                + " MiB of headroom each, and devices in slots " + bits(slots);
    }

    private static BitSet bits(int mask) {
        return BitSet.valueOf(new long[] {Integer.toUnsignedLong(mask)});
    }
}
