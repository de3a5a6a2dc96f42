package dev.stardust.hypervisor.memory;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MemoryLayoutTest {
    private static final long MIB = 1 << 20;

    /** Saved states and machines of other versions depend on this layout up to 3 GiB. */
    @ParameterizedTest
    @CsvSource({"1, 1, 0", "3072, 3072, 0", "3073, 3072, 1", "4194304, 3072, 4191232"})
    void ramIsContiguousUpToThreeGib(long mib, long low, long high) {
        assertEquals(new MemoryLayout(low * MIB, high * MIB), MemoryLayout.of(mib * MIB));
    }

    @ParameterizedTest
    @CsvSource({"0, 0", "-4096, 0", "4097, 0", "4096, 4096", "5368709120, 0", "1048576, -4096", "1048576, 4398046511104"
    })
    void invalidRamSizeIsRefused(long low, long high) {
        assertThrows(IllegalArgumentException.class, () -> new MemoryLayout(low, high));
    }

    @Test
    void sizesThatOverflowAreRefused() {
        assertThrows(IllegalArgumentException.class, () -> new MemoryLayout(MIB, Long.MAX_VALUE & -4096L));
        assertThrows(IllegalArgumentException.class, () -> MemoryLayout.of(Long.MAX_VALUE));
    }
}
