package dev.stardust.chaos.store;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Cuts the power of a lab machine, so that data which its kernel has not written to the disk is lost. Needs all cores.
 */
@Tag("alone")
@Tag("soak")
class StorePowerCutTest {
    private static final int MOST_ROUNDS_UNSYNCED = 4;

    @TempDir
    Path directory;

    private final long seed = System.nanoTime();

    @Test
    void aStoreThatForgetsToSyncItsSegmentsIsCaught() throws Exception {
        try (PowerCuts cuts = new PowerCuts("store-unsynced", directory, new Random(seed))) {
            boolean caught = false;
            for (int round = 0; round < MOST_ROUNDS_UNSYNCED && !caught; round++) {
                caught = !cuts.round().isEmpty();
            }
            assertTrue(caught, "seed " + seed);
        }
    }
}
