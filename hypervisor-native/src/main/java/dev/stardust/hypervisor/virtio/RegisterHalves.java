package dev.stardust.hypervisor.virtio;

/** Updates one half of a 64-bit value that the guest writes as two 32-bit registers. */
final class RegisterHalves {
    private static final long LOW_MASK = 0xffff_ffffL;

    private RegisterHalves() {}

    static long withLow(long value, int low) {
        return (value & ~LOW_MASK) | (low & LOW_MASK);
    }

    static long withHigh(long value, int high) {
        return (value & LOW_MASK) | ((long) high << Integer.SIZE);
    }
}
