package dev.stardust.ops.cli.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;

class BucketCommandsTest {
    @Test
    void partialBackupsDoNotDisplaceTheLatestCompleteOne() {
        assertEquals(
                List.of("1", "3-partial"),
                BucketCommands.RemoveBackups.expired(List.of("1", "2", "3-partial", "4-partial"), 1));
    }
}
