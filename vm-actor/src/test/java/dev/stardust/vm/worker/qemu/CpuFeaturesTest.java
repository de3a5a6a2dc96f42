package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.machine.MachineException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class CpuFeaturesTest {
    private static final CpuFeatures AVX2 = features(Map.of("1.0.ECX", 0x1000_0001L, "7.0.EBX", 0x20L));
    private static final CpuFeatures SSE3 = features(Map.of("1.0.ECX", 1L));

    /** The end of a stream as QEMU writes it, and as earlier versions stored it. */
    private static final String PLAIN = "QEVM\0\6\0\0\0\23{\"page_size\": 4096}";

    /** The format documented in docs/internals/formats-vmm.md. */
    private static final String GOLDEN =
            "QEVM\0\6\0\0\0\102{\"stardust_cpu\": \"1.0.ECX=10000001 7.0.EBX=20\", \"page_size\": 4096}";

    private static CpuFeatures features(Map<String, Long> words) {
        return new CpuFeatures("GenuineIntel", new TreeMap<>(words));
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.ISO_8859_1);
    }

    @Test
    void featuresAreRecordedAsDocumented() {
        assertEquals(GOLDEN, new String(AVX2.recordIn(bytes(PLAIN)), StandardCharsets.ISO_8859_1));
    }

    @Test
    void anOlderCpuIsRefusedWithEveryMissingBit() {
        String text = assertThrows(MachineException.class, () -> SSE3.requireAllOf(bytes(GOLDEN)))
                .getMessage();
        assertTrue(text.contains("(avx, avx2)"), text);
    }

    @Test
    void theSameOrANewerCpuIsAccepted() {
        assertDoesNotThrow(() -> AVX2.requireAllOf(bytes(GOLDEN)));
        assertDoesNotThrow(() -> AVX2.requireAllOf(SSE3.recordIn(bytes(PLAIN))));
    }

    /** The words are those that QEMU 7.2 reports for Nehalem-v1 with each vendor. */
    @Test
    void aNamedModelMovesBetweenAmdAndIntel() {
        CpuFeatures amd = features(Map.of("1.0.EDX", 0x078b_fbfdL, "80000001.0.EDX", 0x2193_fbfdL));
        CpuFeatures intel = features(Map.of("1.0.EDX", 0x078b_fbfdL, "80000001.0.EDX", 0x2010_0800L));
        assertDoesNotThrow(() -> intel.requireAllOf(amd.recordIn(bytes(PLAIN))));
        assertDoesNotThrow(() -> amd.requireAllOf(intel.recordIn(bytes(PLAIN))));

        CpuFeatures withoutNx = features(Map.of("1.0.EDX", 0x078b_fbfdL, "80000001.0.EDX", 0x2000_0800L));
        String text = assertThrows(MachineException.class, () -> withoutNx.requireAllOf(amd.recordIn(bytes(PLAIN))))
                .getMessage();
        assertTrue(text.contains("(nx)"), text);
    }

    @Test
    void theHintForFastStringCopiesIsNotRequired() {
        byte[] withErms = features(Map.of("7.0.EBX", 0x220L)).recordIn(bytes(PLAIN));
        assertDoesNotThrow(() -> AVX2.requireAllOf(withErms));
    }

    @Test
    void aStateOfAnEarlierVersionIsAccepted() {
        assertDoesNotThrow(() -> SSE3.requireAllOf(bytes(PLAIN)));
    }

    @Test
    void aTruncatedStreamIsLeftForQemuToRefuse() {
        for (int length = 0; length < GOLDEN.length(); length++) {
            byte[] cut = Arrays.copyOf(bytes(GOLDEN), length);
            assertDoesNotThrow(() -> SSE3.requireAllOf(cut));
        }
    }
}
