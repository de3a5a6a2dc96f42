package dev.stardust.ops.workload.vm;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.resource.Memories;
import dev.stardust.vm.worker.save.MemoryStatus;
import dev.stardust.vm.worker.save.Region;
import java.util.List;
import org.junit.jupiter.api.Test;

class MemoryViewsTest {
    @Test
    void aRegionNameCannotControlTheTerminal() {
        String name = "a\033[2J\n\233" + Character.toString(0x202e) + "ü";
        Region region = new Region(name, 0x1000, 4096, 0640, 0, 0, Long.MIN_VALUE);
        Memories.Region shown =
                MemoryViews.regions(new MemoryStatus(0, 0, 0, 0, "clean", "", 0, 0, 0, "", List.of(region)))[0];
        assertEquals("a?[2J???ü@0x1000", shown.name());
        assertEquals("0640", shown.mode());
    }
}
