package dev.stardust.hypervisor.kvm;

import dev.stardust.hypervisor.kvm.CpuidLeaf.Register;
import dev.stardust.hypervisor.kvm.KvmStructs.KvmCpuid2;
import dev.stardust.hypervisor.kvm.KvmStructs.KvmCpuidEntry2;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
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

    /**
     * The CPUID registers that hold feature bits. A feature that a guest has seen must stay available after a restore.
     */
    private enum Features {
        BASIC_ECX(1, Register.ECX, HYPERVISOR | OSXSAVE),
        BASIC_EDX(1, Register.EDX, CpuTopology.HYPER_THREADING),
        EXTENDED_EBX(7, Register.EBX, 0),
        EXTENDED_ECX(7, Register.ECX, OSPKE),
        EXTENDED_EDX(7, Register.EDX, 0),
        XSAVE_EAX(0xd, Register.EAX, 0),
        KVM_EAX(0x4000_0001, Register.EAX, 0),
        AMD_ECX(0x8000_0001, Register.ECX, CpuTopology.CMP_LEGACY),
        AMD_EDX(0x8000_0001, Register.EDX, 0);

        private final int function;
        private final Register register;
        private final int ignored;

        Features(int function, Register register, int ignored) {
            this.function = function;
            this.register = register;
            this.ignored = ignored;
        }

        int in(Cpuid cpuid) {
            CpuidLeaf leaf = cpuid.leaf(function, 0);
            return leaf == null ? 0 : leaf.get(register);
        }
    }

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
     * Checks that a host offers every feature in these leaves.
     *
     * @return a description of the first leaf with missing bits, or null if nothing is missing
     */
    public String missingOn(Cpuid host) {
        for (Features f : Features.values()) {
            int missing = f.in(this) & ~f.in(host) & ~f.ignored;
            if (missing != 0) {
                return "CPUID leaf 0x" + Integer.toHexString(f.function) + " (" + f + "), bits 0x"
                        + Integer.toHexString(missing);
            }
        }
        return null;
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
