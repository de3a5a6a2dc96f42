package dev.stardust.vm.memory.persistent;

import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.Tool;
import dev.stardust.vm.spec.PersistentMemory;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PersistentDeviceTest {
    private static final int BLOCKS_PER_HUGE_PAGE = 512;

    @ParameterizedTest
    @ValueSource(ints = {1, 15, 126, 298, 393, 1024, 1150, 20_000, PersistentMemory.MAX_MIB})
    void theMaximumFitsAndFreeSpaceStartsAtHugePages(int maxMib, @TempDir Path dir) throws IOException {
        Path image = dir.resolve("image");
        PersistentDevice.of(256, new PersistentMemory(1, maxMib, 0, false, 1, false, null))
                .format(image);
        List<MatchResult> free = new ArrayList<>();
        Tool.read(
                "e2fsprogs",
                "to list free blocks",
                List.of(Tool.ofSystem("dumpe2fs"), image.toString()),
                out -> Pattern.compile("Free blocks: +(\\d+)")
                        .matcher(new String(out.readAllBytes(), StandardCharsets.UTF_8))
                        .results()
                        .forEach(free::add));

        // The first number is the total. The others are the first free block of each group.
        assertTrue(Long.parseLong(free.get(0).group(1)) > (maxMib + 2L) * 256);
        long unaligned = free.stream()
                .skip(1)
                .filter(group -> Long.parseLong(group.group(1)) % BLOCKS_PER_HUGE_PAGE != 0)
                .count();
        assertTrue(unaligned <= 1 + maxMib / 16_384, unaligned + " groups are not aligned");
    }
}
