package dev.stardust.hypervisor.kvm;

import dev.stardust.hypervisor.kvm.CpuidLeaf.Register;
import dev.stardust.hypervisor.kvm.KvmStructs.KvmCpuid2;
import dev.stardust.hypervisor.kvm.KvmStructs.KvmCpuidEntry2;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** An immutable list of CPUID leaves: those presented to a guest, or those that a host supports. */
public final class Cpuid {
    /** Leaf 1 ECX: runs under a hypervisor. */
    static final int HYPERVISOR = 1 << 31;

    private static final int MAX_ENTRIES = 4096;

    // These bits mirror CR4 and do not describe a CPU feature.
    private static final int OSXSAVE = 1 << 27;
    private static final int OSPKE = 1 << 4;

    /** Earlier versions compared only these registers, and the guests that they saved must still resume. */
    private static final Set<FeatureWord> ALWAYS_COMPARED = EnumSet.of(
            FeatureWord.BASIC_ECX,
            FeatureWord.BASIC_EDX,
            FeatureWord.EXTENDED_EBX,
            FeatureWord.EXTENDED_ECX,
            FeatureWord.EXTENDED_EDX,
            FeatureWord.XSAVE_EAX,
            FeatureWord.KVM_EAX,
            FeatureWord.AMD_ECX,
            FeatureWord.AMD_EDX);

    /** The width of a physical address on a CPU that does not report it. */
    private static final int DEFAULT_ADDRESS_BITS = 36;

    private final List<CpuidLeaf> leaves;

    Cpuid(List<CpuidLeaf> leaves) {
        this.leaves = List.copyOf(leaves);
    }

    /**
     * Copies the leaves from a {@code struct kvm_cpuid2} and its entries.
     *
     * @throws KvmException if the entry count is invalid or exceeds the buffer
     */
    public static Cpuid copyOf(DirectBuffer list) {
        int count = list.capacity() < KvmCpuid2.SIZE ? -1 : list.getInt(KvmCpuid2.NENT, ByteOrder.LITTLE_ENDIAN);
        if (count < 1 || count > MAX_ENTRIES || sizeOf(count) > list.capacity()) {
            throw new KvmException("an invalid CPUID list (" + count + " entries in " + list.capacity() + " bytes)", 0);
        }
        List<CpuidLeaf> leaves = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            int at = sizeOf(i);
            leaves.add(new CpuidLeaf(
                    list.getInt(at + KvmCpuidEntry2.FUNCTION, ByteOrder.LITTLE_ENDIAN),
                    list.getInt(at + KvmCpuidEntry2.INDEX, ByteOrder.LITTLE_ENDIAN),
                    list.getInt(at + KvmCpuidEntry2.FLAGS, ByteOrder.LITTLE_ENDIAN),
                    list.getInt(at + KvmCpuidEntry2.EAX, ByteOrder.LITTLE_ENDIAN),
                    list.getInt(at + KvmCpuidEntry2.EBX, ByteOrder.LITTLE_ENDIAN),
                    list.getInt(at + KvmCpuidEntry2.ECX, ByteOrder.LITTLE_ENDIAN),
                    list.getInt(at + KvmCpuidEntry2.EDX, ByteOrder.LITTLE_ENDIAN)));
        }
        return new Cpuid(leaves);
    }

    private static int sizeOf(int count) {
        return KvmCpuid2.ENTRIES + count * KvmCpuidEntry2.SIZE;
    }

    /** Returns the leaves as a {@code struct kvm_cpuid2} with its entries, in native memory. */
    public UnsafeBuffer struct() {
        UnsafeBuffer list = KvmFd.struct(sizeOf(leaves.size()));
        list.putInt(KvmCpuid2.NENT, leaves.size());
        for (int i = 0; i < leaves.size(); i++) {
            CpuidLeaf leaf = leaves.get(i);
            int at = sizeOf(i);
            list.putInt(at + KvmCpuidEntry2.FUNCTION, leaf.function());
            list.putInt(at + KvmCpuidEntry2.INDEX, leaf.index());
            list.putInt(at + KvmCpuidEntry2.FLAGS, leaf.flags());
            list.putInt(at + KvmCpuidEntry2.EAX, leaf.eax());
            list.putInt(at + KvmCpuidEntry2.EBX, leaf.ebx());
            list.putInt(at + KvmCpuidEntry2.ECX, leaf.ecx());
            list.putInt(at + KvmCpuidEntry2.EDX, leaf.edx());
        }
        return list;
    }

    /**
     * Returns these leaves adjusted for one vCPU: with the hypervisor bit, the vCPU's APIC id and the topology.
     *
     * @param id the vCPU's APIC id
     * @param vcpus the maximum number of vCPUs in a socket
     */
    public Cpuid forVcpu(int id, int vcpus) {
        return new CpuTopology(id, vcpus)
                .applyTo(this)
                .map(leaf -> leaf.function() == 1
                        ? leaf.with(leaf.eax(), leaf.ebx(), leaf.ecx() | HYPERVISOR, leaf.edx())
                        : leaf);
    }

    /**
     * Checks that a host offers the features in the main registers of these leaves. Hints do not count.
     *
     * @return a description of the first leaf with missing bits, or null if nothing is missing
     */
    public String missingOn(Cpuid host) {
        CpuFeatureSet missing = features().missingOn(host.features());
        for (FeatureWord word : ALWAYS_COMPARED) {
            if (missing.bits(word.key) != 0) {
                return "CPUID leaf 0x" + word.key.substring(0, word.key.indexOf('.')) + " (" + word + "), bits 0x"
                        + Long.toHexString(missing.bits(word.key));
            }
        }
        return null;
    }

    /** Returns all bits of the registers that hold features. */
    public CpuFeatureSet features() {
        Map<String, Long> registers = new HashMap<>();
        for (CpuidLeaf leaf : leaves) {
            for (Register register : Register.values()) {
                registers.putIfAbsent(
                        FeatureWord.key(leaf.function(), leaf.index(), register),
                        Integer.toUnsignedLong(leaf.get(register)));
            }
        }
        Map<String, Long> words = new HashMap<>();
        for (FeatureWord word : FeatureWord.values()) {
            long mirrored = word == FeatureWord.BASIC_ECX ? OSXSAVE : word == FeatureWord.EXTENDED_ECX ? OSPKE : 0;
            words.put(word.key, registers.getOrDefault(word.key, 0L) & ~mirrored);
        }
        CpuidLeaf widths = leaf(0x8000_0008, 0);
        return new CpuFeatureSet(
                CpuFeatureSet.VMM, vendor(), widths == null ? DEFAULT_ADDRESS_BITS : widths.eax() & 0xff, words);
    }

    /** Returns these leaves with only the allowed features that {@code limit} also has. */
    public Cpuid limitedTo(CpuFeatureSet limit) {
        return new CpuidFilter(this, features().allowed().commonWith(limit)).apply();
    }

    private String vendor() {
        CpuidLeaf leaf = leaf(0, 0);
        if (leaf == null) {
            return CpuFeatureSet.ANY_VENDOR;
        }
        ByteBuffer name = ByteBuffer.allocate(3 * Integer.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        name.putInt(leaf.ebx()).putInt(leaf.edx()).putInt(leaf.ecx());
        return new String(name.array(), StandardCharsets.US_ASCII).replaceAll("\\W", "_");
    }

    List<CpuidLeaf> leaves() {
        return leaves;
    }

    /** Returns the leaf with the given function and index, or null. */
    CpuidLeaf leaf(int function, int index) {
        for (CpuidLeaf leaf : leaves) {
            if (leaf.function() == function && leaf.index() == index) {
                return leaf;
            }
        }
        return null;
    }

    /** Returns a copy with {@code change} applied to each leaf. */
    Cpuid map(UnaryOperator<CpuidLeaf> change) {
        return new Cpuid(leaves.stream().map(change).toList());
    }
}
