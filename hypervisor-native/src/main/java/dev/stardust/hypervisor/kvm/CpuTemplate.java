package dev.stardust.hypervisor.kvm;

import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The CPU model presented to a guest. A guest that uses an x86-64 psABI level (chapter 3.1.1, "Processor Architecture")
 * can migrate to any host of the same vendor that supports that level. A guest that uses the host's CPU model can
 * migrate only to hosts that have all its features.
 *
 * <p>A level contains only the psABI's features and those that every KVM guest has (x2APIC, TSC deadline timer, KVM's
 * own leaves). It has no AES. It has no invariant TSC, because the TSC frequency may change, so the guest keeps time
 * with kvm-clock. It has no mitigation bits, so the guest kernel selects mitigations that need no CPU support.
 */
public enum CpuTemplate {
    /** All features of this host's KVM that {@link FeatureWord} allows. */
    HOST(0, 0, 0, 0),
    /** CMPXCHG16B, LAHF, POPCNT and SSE up to 4.2. */
    X86_64_V2(V2.BASIC_ECX, 0, 0, V2.AMD_ECX),
    /** As V2, with AVX, AVX2, BMI1, BMI2, F16C, FMA, LZCNT, MOVBE and XSAVE. */
    X86_64_V3(V3.BASIC_ECX, V3.EXTENDED_EBX, V3.XSAVE_EAX, V3.AMD_ECX);

    /** FPU, CX8, CMOV, MMX, FXSR, SSE, SSE2. */
    private static final int BASELINE_EDX = 0x0780_8101;

    /** SYSCALL, NX, LM. */
    private static final int BASELINE_AMD_EDX = 0x2010_0800;

    /**
     * Features that all x86-64 CPUs have in addition to the baseline: VME to MCE, APIC, SEP, MTRR to PAT, PSE36, CLFSH.
     */
    private static final int COMMON_EDX = 0x000b_fbff;

    /** AMD CPUs repeat these bits of leaf 1 EDX in the extended leaf. */
    private static final int COMMON_AMD_EDX = 0x0183_f3ff;

    /** X2APIC, TSC deadline, hypervisor. */
    private static final int GUEST_ECX = 1 << 21 | 1 << 24 | Cpuid.HYPERVISOR;

    /** ARAT: the APIC's timer does not stop when the CPU sleeps. */
    private static final int POWER_EAX = 1 << 2;

    private static final int PHYSICAL_BITS = 40;

    private static final class V2 {
        /** SSE3, SSSE3, CX16, SSE4.1, SSE4.2, POPCNT. */
        static final int BASIC_ECX = 1 | 1 << 9 | 1 << 13 | 1 << 19 | 1 << 20 | 1 << 23;

        /** LAHF. */
        static final int AMD_ECX = 1;
    }

    private static final class V3 {
        /** FMA, MOVBE, XSAVE, AVX, F16C. */
        static final int BASIC_ECX = V2.BASIC_ECX | 1 << 12 | 1 << 22 | 1 << 26 | 1 << 28 | 1 << 29;

        /** BMI1, AVX2, BMI2. */
        static final int EXTENDED_EBX = 1 << 3 | 1 << 5 | 1 << 8;

        /** x87, SSE and AVX state. */
        static final int XSAVE_EAX = 7;

        /** LZCNT. */
        static final int AMD_ECX = V2.AMD_ECX | 1 << 5;
    }

    private final int basicEcx;
    private final int extendedEbx;
    private final int xsaveEax;
    private final int amdEcx;

    CpuTemplate(int basicEcx, int extendedEbx, int xsaveEax, int amdEcx) {
        this.basicEcx = basicEcx;
        this.extendedEbx = extendedEbx;
        this.xsaveEax = xsaveEax;
        this.amdEcx = amdEcx;
    }

    /** Returns the name that users, compilers and glibc use for the level, such as x86-64-v2. */
    public String label() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** Returns the template with the given {@link #label}. */
    public static Optional<CpuTemplate> labelled(String label) {
        return Stream.of(values())
                .filter(template -> template.label().equals(label))
                .findFirst();
    }

    /** Returns the labels of all templates. */
    public static List<String> labels() {
        return Stream.of(values()).map(CpuTemplate::label).toList();
    }

    /** Returns the levels that a host does not support, given the CPUID leaves that its KVM offers. */
    public static List<CpuTemplate> lackedBy(Cpuid host) {
        return Stream.of(values())
                .filter(template -> template != HOST && template.level().missingOn(host) != null)
                .toList();
    }

    /**
     * Computes the CPUID leaves of this template on a host.
     *
     * @param host the leaves that the host's KVM supports
     * @throws KvmException if the host lacks a feature; the message names it
     */
    public Cpuid applyTo(Cpuid host) {
        String missing = this == HOST ? null : level().missingOn(host);
        if (missing != null) {
            throw new KvmException(
                    "this host's CPU lacks a feature of " + this + ": " + missing + "; choose a lower CPU template or "
                            + HOST,
                    0);
        }
        return host.limitedTo(limit(host.features()));
    }

    /** Returns the feature bits that a host must support for this level. */
    private Cpuid level() {
        return new Cpuid(List.of(
                CpuidLeaf.of(1, 0, 0, basicEcx, BASELINE_EDX),
                CpuidLeaf.of(7, 0, extendedEbx, 0, 0),
                CpuidLeaf.of(0xd, xsaveEax, 0, 0, 0),
                CpuidLeaf.of(0x8000_0001, 0, 0, amdEcx, BASELINE_AMD_EDX)));
    }

    /** Returns those of a host's features that belong to this template. */
    public CpuFeatureSet limit(CpuFeatureSet host) {
        if (this == HOST) {
            return host;
        }
        Cpuid most = new Cpuid(List.of(
                CpuidLeaf.of(1, 0, 0, basicEcx | GUEST_ECX, BASELINE_EDX | COMMON_EDX | CpuTopology.HYPER_THREADING),
                CpuidLeaf.of(6, POWER_EAX, 0, 0, 0),
                CpuidLeaf.of(7, 0, extendedEbx, 0, 0),
                CpuidLeaf.of(0xd, xsaveEax, 0, 0, 0),
                CpuidLeaf.of(0x4000_0001, -1, 0, 0, 0),
                CpuidLeaf.of(0x8000_0001, 0, 0, amdEcx | CpuTopology.CMP_LEGACY, BASELINE_AMD_EDX | COMMON_AMD_EDX),
                CpuidLeaf.of(0x8000_0008, PHYSICAL_BITS, 0, 0, 0)));
        return host.commonWith(most.features());
    }
}
