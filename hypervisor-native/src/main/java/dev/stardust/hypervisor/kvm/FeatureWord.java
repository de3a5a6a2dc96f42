package dev.stardust.hypervisor.kvm;

import dev.stardust.hypervisor.kvm.CpuidLeaf.Register;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * The list of CPU features that a guest may see. A feature belongs here only if it has no state, or if the VMM enables,
 * saves and restores that state. All other bits are hidden, including those that future CPUs define.
 *
 * <p>Each entry is {@code BIT:NAME}, with QEMU's name where QEMU has one. {@code BIT~NAME} marks a hint: the bit
 * describes the CPU, and a guest that has seen it still runs on a host without it.
 *
 * <p>Left out on purpose:
 *
 * <ul>
 *   <li>AMX, APX, MPX, SGX, shadow stacks, supervisor keys, bus lock detection and nested virtualization, whose state
 *       is not enabled, not saved or obsolete. The L1D flush is mainly for nested virtualization.
 *   <li>Performance counters, the debug store and TSX, which come and go with CPU models, kernels and microcode.
 *   <li>The invariant TSC. Linux would prefer it to kvm-clock, which alone stays right across a restore.
 * </ul>
 */
enum FeatureWord {
    BASIC_ECX(
            1,
            0,
            Register.ECX,
            """
            0:pni 1:pclmulqdq 9:ssse3 12:fma 13:cx16 17:pcid 19:sse4.1 20:sse4.2 21:x2apic 22:movbe 23:popcnt
            24:tsc-deadline 25:aes 26:xsave 28:avx 29:f16c 30:rdrand 31~hypervisor"""),
    BASIC_EDX(
            1,
            0,
            Register.EDX,
            """
            0:fpu 1:vme 2:de 3:pse 4:tsc 5:msr 6:pae 7:mce 8:cx8 9:apic 11:sep 12:mtrr 13:pge 14:mca 15:cmov 16:pat
            17:pse36 19:clflush 23:mmx 24:fxsr 25:sse 26:sse2 27~ss 28~ht"""),
    POWER_EAX(6, 0, Register.EAX, "2~arat"),
    EXTENDED_EBX(
            7,
            0,
            Register.EBX,
            """
            0:fsgsbase 1:tsc-adjust 3:bmi1 5:avx2 6~fdp-excptn-only 7:smep 8:bmi2 9~erms 10:invpcid 13~zero-fcs-fds
            16:avx512f 17:avx512dq 18:rdseed 19:adx 20:smap 21:avx512ifma 23:clflushopt 24:clwb 28:avx512cd 29:sha-ni
            30:avx512bw 31:avx512vl"""),
    EXTENDED_ECX(
            7,
            0,
            Register.ECX,
            """
            1:avx512vbmi 2:umip 3:pku 6:avx512vbmi2 8:gfni 9:vaes 10:vpclmulqdq 11:avx512vnni 12:avx512bitalg
            14:avx512-vpopcntdq 16:la57 22:rdpid 25~cldemote 27:movdiri 28:movdir64b"""),
    EXTENDED_EDX(
            7,
            0,
            Register.EDX,
            """
            4~fsrm 8:avx512-vp2intersect 10:md-clear 14:serialize 23:avx512-fp16 26:spec-ctrl 27:stibp
            29:arch-capabilities 31:ssbd"""),
    EXTENDED_1_EAX(
            7,
            1,
            Register.EAX,
            """
            0:sha512 1:sm3 2:sm4 4:avx-vnni 5:avx512-bf16 7:cmpccxadd 10~fzrm 11~fsrs 12~fsrc 23:avx-ifma"""),
    EXTENDED_1_EDX(7, 1, Register.EDX, "4:avx-vnni-int8 5:avx-ne-convert 10:avx-vnni-int16 14~prefetchiti"),
    EXTENDED_2_EDX(7, 2, Register.EDX, "0:intel-psfd 1:ipred-ctrl 2:rrsba-ctrl 3:ddpd-u 4:bhi-ctrl 5~mcdt-no"),
    /** These components end below 4 KiB, which is all that KVM_GET_XSAVE saves. */
    XSAVE_EAX(
            0xd,
            0,
            Register.EAX,
            """
            0:x87-state 1:sse-state 2:avx-state 5:opmask-state 6:zmm-hi256-state 7:hi16-zmm-state 9:pkru-state"""),
    XSAVE_1_EAX(0xd, 1, Register.EAX, "0:xsaveopt 1:xsavec 2:xgetbv1 3:xsaves"),
    KVM_EAX(
            0x4000_0001,
            0,
            Register.EAX,
            """
            0:kvmclock 1:kvm-nopiodelay 3:kvmclock 4:kvm-asyncpf 5:kvm-steal-time 6:kvm-pv-eoi 7:kvm-pv-unhalt
            9:kvm-pv-tlb-flush 10:kvm-asyncpf-vmexit 11:kvm-pv-ipi 12:kvm-poll-control 13:kvm-pv-sched-yield
            14:kvm-asyncpf-int 24:kvmclock-stable-bit"""),
    AMD_ECX(
            0x8000_0001,
            0,
            Register.ECX,
            """
            0:lahf-lm 1~cmp-legacy 4:cr8legacy 5:abm 6:sse4a 7:misalignsse 8:3dnowprefetch 9:osvw 11:xop 16:fma4
            21:tbm 22:topoext"""),
    /** AMD repeats many bits of leaf 1 here. */
    AMD_EDX(
            0x8000_0001,
            0,
            Register.EDX,
            """
            0:fpu 1:vme 2:de 3:pse 4:tsc 5:msr 6:pae 7:mce 8:cx8 9:apic 11:syscall 12:mtrr 13:pge 14:mca 15:cmov
            16:pat 17:pse36 20:nx 22:mmxext 23:mmx 24:fxsr 25:fxsr-opt 26:pdpe1gb 27:rdtscp 29:lm"""),
    AMD_8_EBX(
            0x8000_0008,
            0,
            Register.EBX,
            """
            0:clzero 2~xsaveerptr 9:wbnoinvd 12:ibpb 14:ibrs 15:amd-stibp 17~stibp-always-on 19~ibrs-same-mode
            24:amd-ssbd 25:virt-ssbd 26~amd-no-ssb 28:amd-psfd 29~btc-no 30~ibpb-ret"""),
    AMD_21_EAX(
            0x8000_0021,
            0,
            Register.EAX,
            """
            0~no-nested-data-bp 1~fs-gs-base-ns 2~lfence-always-serializing 5~verw-clear 6~null-sel-clr-base
            8:auto-ibrs 27:sbpb 28~ibpb-brtype 29~srso-no 30~srso-user-kernel-no"""),
    AMD_21_ECX(0x8000_0021, 0, Register.ECX, "1~tsa-sq-no 2~tsa-l1-no"),
    /** The MSR IA32_ARCH_CAPABILITIES, with {@link #WEAKNESSES} inverted so that every bit is a promise. */
    CAPABILITIES(
            "caps",
            """
            0~rdctl-no 1~ibrs-all 2~rsba-no 3~skip-l1dfl-vmentry 4~ssb-no 5~mds-no 6~pschange-mc-no 8~taa-no
            13~sbdr-ssdp-no 14~fbsdp-no 15~psdp-no 17~fb-clear 19~rrsba-no 20~bhi-no 24~pbrsb-no 26~gds-no 27~rfds-no
            28~rfds-clear 62~its-no""");

    /** RSBA and RRSBA: the bits of IA32_ARCH_CAPABILITIES that report a weakness. */
    static final long WEAKNESSES = 1 << 2 | 1 << 19;

    /** FB_CLEAR and RFDS_CLEAR of that MSR, each with the bits of a CPU that does not need it. */
    static final Map<Long, Long> IMMUNITY_BY_REMEDY = Map.of(1L << 17, 7L << 13, 1L << 28, 1L << 27);

    /** Intel's mitigation bits in {@link #EXTENDED_EDX}. Some kernels also report them on AMD, beside AMD's own. */
    static final long INTEL_MITIGATIONS = 1 << 26 | 1 << 27 | 1 << 29 | 1L << 31;

    /** {@code LEAF.SUBLEAF.REGISTER} for a CPUID register. */
    final String key;

    final long allowed;
    final long hints;
    private final String entries;

    FeatureWord(int function, int index, Register register, String entries) {
        this(key(function, index, register), entries);
    }

    FeatureWord(String key, String entries) {
        this.key = key;
        this.entries = entries.replace('\n', ' ');
        hints = mask(parse(this.entries, '~'));
        allowed = hints | mask(parse(this.entries, ':'));
    }

    static String key(int function, int index, Register register) {
        return Integer.toHexString(function) + "." + Integer.toHexString(index) + "." + register;
    }

    static Optional<FeatureWord> withKey(String key) {
        return Stream.of(values()).filter(word -> word.key.equals(key)).findFirst();
    }

    /** Returns the names of the allowed bits, by bit number. */
    Map<Integer, String> names() {
        return parse(entries.replace('~', ':'), ':');
    }

    private static Map<Integer, String> parse(String entries, char separator) {
        Map<Integer, String> names = new TreeMap<>();
        for (String entry : entries.split(" ")) {
            int at = entry.indexOf(separator);
            if (at > 0) {
                names.put(Integer.parseInt(entry.substring(0, at)), entry.substring(at + 1));
            }
        }
        return names;
    }

    private static long mask(Map<Integer, String> names) {
        return names.keySet().stream().mapToLong(bit -> 1L << bit).sum();
    }
}
