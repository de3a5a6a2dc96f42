package dev.stardust.hypervisor.kvm;

import dev.stardust.hypervisor.kvm.KvmStructs.KvmMsrEntry;
import dev.stardust.hypervisor.kvm.KvmStructs.KvmMsrs;
import java.util.Comparator;
import java.util.Set;
import java.util.stream.IntStream;
import org.agrona.concurrent.UnsafeBuffer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Restores saved model-specific registers (MSRs) into a vCPU. The target kernel may support other MSRs than the source
 * kernel did. KVM stops at the first MSR that it rejects, and this class skips that MSR if the guest does not depend on
 * it.
 */
final class MsrRestore {
    /**
     * Reads and writes a vCPU's MSRs. Both methods take a {@code kvm_msrs} and return the number of entries processed.
     */
    interface Access {
        int get(UnsafeBuffer msrs);

        int set(UnsafeBuffer msrs);
    }

    private static final Logger LOG = LoggerFactory.getLogger(MsrRestore.class);
    static final int TSC = 0x10;
    private static final int TSC_DEADLINE = 0x6e0;
    private static final int PERF_CAPABILITIES = 0x345;

    /**
     * KVM gives these a value on some hosts although the guest lacks their feature: TSX_CTRL, the switches of Intel's and
     * AMD's performance counters, and the TSC ratio of nested guests.
     */
    private static final Set<Integer> OF_HIDDEN_FEATURES = Set.of(0x122, 0x38f, 0xc000_0301, 0xc000_0104);

    private static final int FIRST_OF_VMX = 0x480;
    private static final int LAST_OF_VMX = 0x491;

    private MsrRestore() {}

    /**
     * Restores all saved MSRs.
     *
     * @throws KvmException if KVM rejects an MSR that the guest may need
     */
    static void put(UnsafeBuffer saved, Access vcpu) {
        // Set the TSC first and the deadline last, because KVM compares the deadline with the TSC when it is set.
        int[] order = IntStream.range(0, saved.getInt(KvmMsrs.NMSRS))
                .boxed()
                .sorted(Comparator.comparingInt(i -> rank(index(saved, i))))
                .mapToInt(i -> i)
                .toArray();
        for (int next = 0; next < order.length; ) {
            next += vcpu.set(entries(saved, order, next, order.length));
            if (next < order.length) {
                requireDispensable(entries(saved, order, next, next + 1), vcpu);
                next++;
            }
        }
    }

    private static int rank(int index) {
        return index == TSC ? 0 : index == TSC_DEADLINE ? 2 : 1;
    }

    private static int entry(int n) {
        return KvmMsrs.ENTRIES + n * KvmMsrEntry.SIZE;
    }

    private static int index(UnsafeBuffer msrs, int n) {
        return msrs.getInt(entry(n));
    }

    private static UnsafeBuffer entries(UnsafeBuffer saved, int[] order, int from, int to) {
        UnsafeBuffer some = KvmFd.struct(entry(to - from));
        some.putInt(KvmMsrs.NMSRS, to - from);
        for (int i = from; i < to; i++) {
            some.putBytes(entry(i - from), saved, entry(order[i]), KvmMsrEntry.SIZE);
        }
        return some;
    }

    /**
     * Throws unless a rejected MSR can be skipped. It can be skipped if it is zero, if it already has the saved value,
     * or if it only reports CPU capabilities, which guests read once.
     */
    private static void requireDispensable(UnsafeBuffer msr, Access vcpu) {
        int index = index(msr, 0);
        long value = msr.getLong(entry(0) + KvmMsrEntry.DATA);
        String name = "MSR 0x" + Integer.toHexString(index) + " = 0x" + Long.toHexString(value);
        boolean told = index == MsrList.ARCH_CAPABILITIES
                || index == PERF_CAPABILITIES
                || (index >= FIRST_OF_VMX && index <= LAST_OF_VMX);
        if (value != 0 && !told && !OF_HIDDEN_FEATURES.contains(index)) {
            boolean known = vcpu.get(msr) == 1;
            if (!known || msr.getLong(entry(0) + KvmMsrEntry.DATA) != value) {
                throw new KvmException(
                        "this host's KVM rejects the CPU register " + name + " of the saved guest"
                                + (known
                                        ? ""
                                        : ", because it does not support that register. Use a host whose kernel is at least as new as"
                                                + " the one that saved the guest"),
                        0);
            }
        }
        LOG.debug("skipped {}, which this host's KVM rejects", name);
    }
}
