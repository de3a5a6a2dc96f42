package dev.stardust.chaos.soak;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.Map;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class ResourceHistoryTest {
    @Test
    void useThatVariesAroundALevelIsNoLeak() {
        assertEquals(List.of(), leaks(NodeResource.THREADS, 300, 310, 380, 340, 350, 390));
    }

    @Test
    void steadyGrowthIsALeakEvenIfItIsReleasedInTheEnd() {
        assertEquals(
                List.of("threads grew from 400 to 600 under the same load"),
                leaks(NodeResource.THREADS, 300, 300, 300, 400, 500, 600));
    }

    @Test
    void oneMountThatStaysIsALeak() {
        assertEquals(
                List.of("mounts and loop devices went from 0 to 1 in the empty cluster"),
                leaks(NodeResource.MOUNTS, 0, 1, 4, 4));
    }

    private static List<String> leaks(NodeResource resource, long start, long end, long... samples) {
        return new ResourceHistory(
                        Map.of(resource, start),
                        LongStream.of(samples)
                                .mapToObj(use -> Map.of(resource, use))
                                .toList(),
                        Map.of(resource, end))
                .leaks();
    }
}
