package dev.stardust.hypervisor.platform;

/**
 * An emulated device on the port I/O or MMIO bus. Calls come from vCPU threads on behalf of an untrusted guest, so the
 * device must accept every offset, width and value without throwing. Unsupported reads return zero, and unsupported
 * writes are ignored.
 */
public interface BusDevice {
    /**
     * A read exit.
     *
     * @param offset bytes from the start of the device's range
     * @param width 1, 2, 4 or 8 bytes
     * @return the value, in the low {@code width} bytes
     */
    long read(long offset, int width);

    /**
     * A write exit.
     *
     * @param offset bytes from the start of the device's range
     * @param width 1, 2, 4 or 8 bytes
     * @param value the value, in the low {@code width} bytes
     */
    void write(long offset, int width, long value);
}
