package dev.stardust.hypervisor.platform;

/**
 * The configuration ports of a PCI bus that has only its host bridge. Linux registers a {@code memmap=} range of
 * persistent memory while it surveys PCI resources, and skips that step on a machine without PCI.
 *
 * <p>The address register is not saved, because a guest writes it before each access.
 */
public final class EmptyPciBus implements BusDevice {
    public static final int BASE = 0xcf8;
    public static final int PORTS = 8;

    private static final int DATA = 4;
    private static final int BRIDGE = 0x8000_0000;
    private static final int REGISTER_MASK = 0xfc;

    /** The first registers: the ids of Intel's virtual host bridge, no status, and the class of host bridges. */
    private static final int[] HEADER = {0x0d57_8086, 0, 0x0600_0000};

    private volatile int address;

    @Override
    public long read(long offset, int width) {
        int selected = address;
        if (offset < DATA) {
            return (long) selected >>> (offset * Byte.SIZE);
        }
        if ((selected & ~REGISTER_MASK) != BRIDGE) {
            return -1;
        }
        int register = (selected & REGISTER_MASK) / Integer.BYTES;
        return register < HEADER.length ? (long) HEADER[register] >>> ((offset - DATA) * Byte.SIZE) : 0;
    }

    @Override
    public void write(long offset, int width, long value) {
        if (offset == 0 && width == Integer.BYTES) {
            address = (int) value;
        }
    }
}
