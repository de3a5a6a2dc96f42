package dev.stardust.hypervisor.kvm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.kvm.KvmStructs.KvmMsrEntry;
import dev.stardust.hypervisor.kvm.KvmStructs.KvmMsrs;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.agrona.concurrent.UnsafeBuffer;
import org.junit.jupiter.api.Test;

class MsrRestoreTest {
    /**
     * A fake vCPU.
     *
     * @param known the MSRs that its kernel supports
     * @param fixed the read-only MSRs
     * @param set the MSRs written, in order
     */
    private record Vcpu(Map<Integer, Long> known, Set<Integer> fixed, Map<Integer, Long> set)
            implements MsrRestore.Access {
        Vcpu(Map<Integer, Long> known, Integer... fixed) {
            this(known, Set.of(fixed), new LinkedHashMap<>());
        }

        @Override
        public int get(UnsafeBuffer msrs) {
            int index = msrs.getInt(KvmMsrs.ENTRIES);
            if (!known.containsKey(index)) {
                return 0;
            }
            msrs.putLong(KvmMsrs.ENTRIES + KvmMsrEntry.DATA, known.get(index));
            return 1;
        }

        @Override
        public int set(UnsafeBuffer msrs) {
            int count = msrs.getInt(KvmMsrs.NMSRS);
            for (int i = 0; i < count; i++) {
                int at = KvmMsrs.ENTRIES + i * KvmMsrEntry.SIZE;
                int index = msrs.getInt(at);
                if (!known.containsKey(index) || fixed.contains(index)) {
                    return i;
                }
                set.put(index, msrs.getLong(at + KvmMsrEntry.DATA));
            }
            return count;
        }
    }

    private static UnsafeBuffer saved(long... indexThenValue) {
        int count = indexThenValue.length / 2;
        UnsafeBuffer msrs = KvmFd.struct(KvmMsrs.ENTRIES + count * KvmMsrEntry.SIZE);
        msrs.putInt(KvmMsrs.NMSRS, count);
        for (int i = 0; i < count; i++) {
            msrs.putInt(KvmMsrs.ENTRIES + i * KvmMsrEntry.SIZE, (int) indexThenValue[2 * i]);
            msrs.putLong(KvmMsrs.ENTRIES + i * KvmMsrEntry.SIZE + KvmMsrEntry.DATA, indexThenValue[2 * i + 1]);
        }
        return msrs;
    }

    @Test
    void restoresTscFirstAndDeadlineLast() {
        Vcpu vcpu = new Vcpu(Map.of(0x6e0, 0L, 0x174, 0L, 0x10, 0L));
        MsrRestore.put(saved(0x6e0, 9, 0x174, 8, 0x10, 7), vcpu);
        assertEquals(List.of(0x10, 0x174, 0x6e0), List.copyOf(vcpu.set.keySet()));
        assertEquals(List.of(7L, 8L, 9L), List.copyOf(vcpu.set.values()));
    }

    @Test
    void skipsRejectedMsrsThatGuestDoesNotNeed() {
        Vcpu vcpu = new Vcpu(Map.of(0x174, 0L, 0x1a0, 5L, 0x345, 1L, 0x175, 0L), 0x1a0, 0x345);
        // Tolerated: an unknown but unused MSR, a read-only MSR with the same value, and the performance counter
        // capabilities.
        MsrRestore.put(saved(0x174, 1, 0xda0, 0, 0x1a0, 5, 0x345, 0x20c5, 0x175, 2), vcpu);
        assertEquals(Map.of(0x174, 1L, 0x175, 2L), vcpu.set);
    }

    @Test
    void errorNamesRejectedMsrThatGuestMayNeed() {
        Vcpu vcpu = new Vcpu(Map.of(0x174, 0L, 0x1a0, 5L), 0x1a0);
        assertTrue(refusal(vcpu, saved(0x174, 1, 0xda0, 3))
                .contains("MSR 0xda0 = 0x3 of the saved guest, because it does not support"));
        assertTrue(
                refusal(vcpu, saved(0x1a0, 6)).endsWith("rejects the CPU register MSR 0x1a0 = 0x6 of the saved guest"));
    }

    private static String refusal(Vcpu vcpu, UnsafeBuffer msrs) {
        return assertThrows(KvmException.class, () -> MsrRestore.put(msrs, vcpu))
                .getMessage();
    }
}
