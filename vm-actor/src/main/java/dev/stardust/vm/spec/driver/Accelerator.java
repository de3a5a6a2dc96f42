package dev.stardust.vm.spec.driver;

/** A QEMU accelerator, under QEMU's own name. */
public enum Accelerator {
    /** Software emulation, available on any host. */
    TCG("tcg,thread=multi", 1),
    /** Linux's KVM. */
    KVM("kvm", 2),
    /** The macOS Hypervisor framework. */
    HVF("hvf", 3),
    /** The Windows Hypervisor Platform, with interrupt controllers emulated by QEMU. */
    WHPX("whpx,kernel-irqchip=off", 4);

    /** A restored Linux guest translates 18 MiB for its first command. A flush in between doubles that time. */
    private static final int LEAST_TRANSLATION_MIB = 32;

    private static final int MOST_TRANSLATION_MIB = 128;

    private final String option;
    private final int code;

    Accelerator(String option, int code) {
        this.option = option;
        this.code = code;
    }

    /** Returns the code stored in a saved state; see docs/internals/formats-vmm.md. */
    public int code() {
        return code;
    }

    /** Returns the value for {@code -accel}. */
    public String option() {
        return option;
    }

    /**
     * Returns the size of the TCG translation cache. Flushing a full cache costs a tenth of a second. QEMU's default is
     * up to an eighth of the host's memory.
     */
    public static int translationMib(int guestMib) {
        return Math.min(MOST_TRANSLATION_MIB, Math.max(LEAST_TRANSLATION_MIB, guestMib / 16));
    }
}
