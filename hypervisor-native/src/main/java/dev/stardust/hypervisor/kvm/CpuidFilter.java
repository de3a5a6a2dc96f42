package dev.stardust.hypervisor.kvm;

import dev.stardust.hypervisor.kvm.CpuidLeaf.Register;

/** Reduces CPUID leaves to a set of features, and to the leaves that only describe the CPU. All other leaves read as zero. */
record CpuidFilter(Cpuid host, CpuFeatureSet features) {
    private static final int LAST_FEATURE_SUBLEAF = 2;
    private static final int LA57 = 1 << 16;

    /** The XSAVE area of x87 and SSE, with its header. */
    private static final int LEGACY_AREA_BYTES = 576;

    private static final int FIRST_EXTENDED_STATE = 2;

    Cpuid apply() {
        return host.map(this::filter);
    }

    private CpuidLeaf filter(CpuidLeaf leaf) {
        CpuidLeaf bits = leaf.masked(
                mask(leaf, Register.EAX), mask(leaf, Register.EBX), mask(leaf, Register.ECX), mask(leaf, Register.EDX));
        return switch (leaf.function()) {
            // Vendor, cache, topology and name leaves pass through, because no instruction depends on them.
            case 0, 2, 4, 0xb, 0x1f, 0x4000_0000 -> leaf;
            case 0x8000_0000, 0x8000_0002, 0x8000_0003, 0x8000_0004, 0x8000_0005, 0x8000_0006 -> leaf;
            case 0x8000_001d, 0x8000_001e -> leaf;
            case 1, 0x8000_0001 -> leaf.with(leaf.eax(), leaf.ebx(), bits.ecx(), bits.edx());
            case 7 -> leaf.index() == 0 ? leaf.with(lastFeatureSubleaf(), bits.ebx(), bits.ecx(), bits.edx()) : bits;
            case 0xd -> xsave(leaf, bits);
            case 0x8000_0008 -> leaf.with(addressWidths(), bits.ebx(), leaf.ecx(), 0);
            default -> bits;
        };
    }

    private int mask(CpuidLeaf leaf, Register register) {
        return (int) features.bits(FeatureWord.key(leaf.function(), leaf.index(), register));
    }

    private int lastFeatureSubleaf() {
        if (features.bits(FeatureWord.EXTENDED_2_EDX.key) != 0) {
            return LAST_FEATURE_SUBLEAF;
        }
        return (features.bits(FeatureWord.EXTENDED_1_EAX.key) | features.bits(FeatureWord.EXTENDED_1_EDX.key)) != 0
                ? 1
                : 0;
    }

    /** KVM itself keeps EBX of subleaves 0 and 1, the size of the enabled state, up to date. */
    private CpuidLeaf xsave(CpuidLeaf leaf, CpuidLeaf bits) {
        if (leaf.index() != 0 || bits.eax() == 0) {
            return describesOfferedState(leaf) ? leaf : bits;
        }
        int bytes = host.leaves().stream()
                .filter(this::describesOfferedState)
                .mapToInt(state -> state.ebx() + state.eax())
                .reduce(LEGACY_AREA_BYTES, Math::max);
        return leaf.with(bits.eax(), bytes, bytes, 0);
    }

    private boolean describesOfferedState(CpuidLeaf leaf) {
        return leaf.function() == 0xd
                && leaf.index() >= FIRST_EXTENDED_STATE
                && ((features.bits(FeatureWord.XSAVE_EAX.key) >>> leaf.index()) & 1) != 0;
    }

    private int addressWidths() {
        int linear = (features.bits(FeatureWord.EXTENDED_ECX.key) & LA57) == 0 ? 48 : 57;
        return features.addressBits() | (linear << 8);
    }
}
