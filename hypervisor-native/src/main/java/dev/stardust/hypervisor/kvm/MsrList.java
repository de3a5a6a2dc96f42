package dev.stardust.hypervisor.kvm;

import org.agrona.concurrent.UnsafeBuffer;

/**
 * Reads the model-specific registers (MSRs) of a vCPU. KVM lists some MSRs that the host's CPU lacks, and a batch read
 * stops at the first of them. This class skips that MSR and continues.
 */
final class MsrList {
    static final int ARCH_CAPABILITIES = 0x10a;

    private final KvmVcpu vcpu;
    private final int[] indices;

    MsrList(KvmVcpu vcpu, int[] indices) {
        this.vcpu = vcpu;
        this.indices = indices;
    }

    /** Returns a {@code kvm_msrs} that contains exactly the readable entries. */
    UnsafeBuffer read() {
        UnsafeBuffer result = KvmFd.struct(KvmStructs.KvmMsrs.ENTRIES + indices.length * KvmStructs.KvmMsrEntry.SIZE);
        int found = 0;
        for (int next = 0; next < indices.length; ) {
            int done = readFrom(next, result, found);
            found += done;
            next += done + 1; // Skip the unreadable MSR.
        }
        result.putInt(KvmStructs.KvmMsrs.NMSRS, found);
        UnsafeBuffer exact = KvmFd.struct(KvmStructs.KvmMsrs.ENTRIES + found * KvmStructs.KvmMsrEntry.SIZE);
        exact.putBytes(0, result, 0, exact.capacity());
        return exact;
    }

    private int readFrom(int next, UnsafeBuffer result, int found) {
        int count = indices.length - next;
        UnsafeBuffer batch = KvmFd.struct(KvmStructs.KvmMsrs.ENTRIES + count * KvmStructs.KvmMsrEntry.SIZE);
        batch.putInt(KvmStructs.KvmMsrs.NMSRS, count);
        for (int i = 0; i < count; i++) {
            batch.putInt(entry(i), indices[next + i]);
        }
        int done = vcpu.call(KvmIoctl.KVM_GET_MSRS, batch);
        result.putBytes(entry(found), batch, KvmStructs.KvmMsrs.ENTRIES, done * KvmStructs.KvmMsrEntry.SIZE);
        return done;
    }

    /** Returns a {@code kvm_msrs} with one entry. */
    static UnsafeBuffer single(int index, long value) {
        UnsafeBuffer msr = KvmFd.struct(entry(1));
        msr.putInt(KvmStructs.KvmMsrs.NMSRS, 1);
        msr.putInt(entry(0), index);
        msr.putLong(entry(0) + KvmStructs.KvmMsrEntry.DATA, value);
        return msr;
    }

    static long firstValue(UnsafeBuffer msrs) {
        return msrs.getLong(entry(0) + KvmStructs.KvmMsrEntry.DATA);
    }

    private static int entry(int n) {
        return KvmStructs.KvmMsrs.ENTRIES + n * KvmStructs.KvmMsrEntry.SIZE;
    }
}
