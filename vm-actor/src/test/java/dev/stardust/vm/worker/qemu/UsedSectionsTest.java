package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;

class UsedSectionsTest {
    private static final long SECTION = UsedSections.SECTION_BYTES;

    private final TreeSet<Long> data = new TreeSet<>();
    private final UsedSections used = new UsedSections(offset -> Objects.requireNonNullElse(data.ceiling(offset), -1L));

    private List<String> runs() {
        List<String> runs = new ArrayList<>();
        used.forEach((offset, bytes) -> runs.add(offset / SECTION + "+" + bytes / SECTION));
        return runs;
    }

    @Test
    void visitsOnlySectionsThatHaveEverHeldData() {
        assertEquals(List.of(), runs());
        data.addAll(List.of(0L, SECTION + 4096, 16_383 * SECTION));
        assertEquals(List.of("0+2", "16383+1"), runs());
        data.remove(0L);
        data.add(5 * SECTION - 4096);
        assertEquals(List.of("0+2", "4+1", "16383+1"), runs());
    }
}
