package dev.stardust.vm.qemu;

/** What runs a guest's code in QEMU; names are QEMU's. */
public enum Accelerator {
    /** Translated code, on any host. */
    TCG("tcg,thread=multi", 1),
    /** Linux's KVM. */
    KVM("kvm", 2),
    /** The hypervisor of macOS. */
    HVF("hvf", 3),
    /** That of Windows, with interrupt controllers of QEMU. */
    WHPX("whpx,kernel-irqchip=off", 4);

    private static final int LEAST_TRANSLATION_MIB = 16;
    private static final int MOST_TRANSLATION_MIB = 128;

    private final String option;
    private final int code;

    Accelerator(String option, int code) {
        this.option = option;
        this.code = code;
    }

    /** In a saved state; docs/internals/formats-vmm.md. */
    int code() {
        return code;
    }

    /** What follows {@code -accel}. */
    String option() {
        return option;
    }

    /**
     * Room for the code that QEMU translates a guest's into. When it is full QEMU begins anew, which costs a tenth of a
     * second; by itself it would take up to an eighth of the host's memory.
     */
    public static int translationMib(int guestMib) {
        return Math.min(MOST_TRANSLATION_MIB, Math.max(LEAST_TRANSLATION_MIB, guestMib / 16));
    }
}
