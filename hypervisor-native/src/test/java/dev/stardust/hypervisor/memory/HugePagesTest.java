package dev.stardust.hypervisor.memory;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;

class HugePagesTest {
    private static final long HUGE = 2 << 20;

    private static boolean requestsHugePages(GuestMemory memory) throws IOException {
        return Files.readAllLines(Path.of("/proc/self/smaps")).stream()
                .dropWhile(line -> !line.startsWith(Long.toHexString(memory.address()) + "-"))
                .filter(line -> line.startsWith("VmFlags:"))
                .findFirst()
                .orElseThrow()
                .contains(" hg");
    }

    @Test
    void everyRegionIsAligned() {
        try (GuestMemory memory = GuestMemory.create(MemoryLayout.of(4L << 30).withHotplug(8L << 30, 1L << 30))) {
            memory.add(MemoryBlock.create(MemoryBlock.Kind.PERSISTENT, 16L << 30, 3 << 20));
            assertEquals(
                    List.of(0L, 0L, 0L, 0L),
                    memory.blocks().stream()
                            .flatMap(block -> block.regions().stream())
                            .map(region -> region.address() % HUGE)
                            .toList());
        }
    }

    @Test
    void onlyUnsharedRamRequestsHugePages() throws IOException {
        try (GuestMemory own = GuestMemory.create(HUGE);
                GuestMemory clone = GuestMemory.fromBase(Path.of(own.path()), MemoryLayout.of(HUGE))) {
            assertEquals(Files.exists(Path.of("/sys/kernel/mm/transparent_hugepage")), requestsHugePages(own));
            assertFalse(requestsHugePages(clone));
        }
    }
}
