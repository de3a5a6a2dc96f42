package dev.stardust.hypervisor.platform;

/**
 * Emulates only the reset function of the 8042 keyboard controller: writing 0xFE to port 0x64 resets the machine. Reads
 * return 0 (no data, ready for a command).
 */
public final class ResetPort implements BusDevice {
    /** The port. */
    public static final int PORT = 0x64;

    private static final int PULSE_RESET = 0xfe;

    private final Runnable reset;

    /**
     * Creates the port.
     *
     * @param reset called on the vCPU's thread when the guest requests a reset
     */
    public ResetPort(Runnable reset) {
        this.reset = reset;
    }

    @Override
    public long read(long offset, int width) {
        return 0;
    }

    @Override
    public void write(long offset, int width, long value) {
        if ((value & 0xff) == PULSE_RESET) {
            reset.run();
        }
    }
}
