package dev.stardust.ops.setup.local;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class PortClaimTest {
    @Test
    void aPortBaseIsNotReturnedAgainBeforeItsNodesCanStart() {
        assertEquals(
                40,
                IntStream.generate(() -> FreePorts.findBase(1))
                        .limit(40)
                        .distinct()
                        .count());
    }
}
