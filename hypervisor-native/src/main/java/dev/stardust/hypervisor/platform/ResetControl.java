package dev.stardust.hypervisor.platform;

/**
 * Emulates the PC chipset's reset control register at port 0xcf9 (Intel 82371SB, 2.5.1.3), which BIOSes use to reboot.
 * The register lies within the PCI configuration ports (0xcf8 to 0xcff). The machine has no PCI, so these ports read as
 * all ones. This device claims all of them, so that a 32-bit write to 0xcf8 is not mistaken for a reset.
 */
public final class ResetControl implements BusDevice {
    /** The first I/O port. */
    public static final int BASE = 0xcf8;

    /** The number of I/O ports. */
    public static final int PORTS = 8;

    private static final int REGISTER = 1;
    private static final int RESET_CPU = 1 << 2;

    private final Runnable reset;

    /**
     * Creates the register.
     *
     * @param reset called on the vCPU's thread when the guest requests a reset
     */
    public ResetControl(Runnable reset) {
        this.reset = reset;
    }

    @Override
    public long read(long offset, int width) {
        return -1;
    }

    @Override
    public void write(long offset, int width, long value) {
        if (offset == REGISTER && width == 1 && (value & RESET_CPU) != 0) {
            reset.run();
        }
    }
}
