package dev.stardust.ops.workload.vm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.MemoryEntry;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class MemoryCheckpointsTest {
    private final Map<String, MemoryEntry.Checkpoint> byName = new TreeMap<>();
    private final MemoryCheckpoints checkpoints = new MemoryCheckpoints("x", byName);

    private void add(String name, long ms, String reason) {
        byName.put(
                name,
                new MemoryEntry.Checkpoint(
                        StoredSave.EMPTY, Instant.ofEpochMilli(ms).toString(), reason));
    }

    private ErrorCode refusal(String name) {
        return assertThrows(ClusterException.class, () -> checkpoints.requireAddable(name))
                .code();
    }

    @Test
    void theDefaultIsTheNewestCheckpointOfAUser() {
        add("rejected-1", 9000, "modified");
        assertEquals(
                ErrorCode.NOT_FOUND,
                assertThrows(ClusterException.class, checkpoints::newest).code());
        add("b", 1000, null);
        add("a", 1500, null);
        assertEquals("a", checkpoints.newest());
    }

    @Test
    void refusesTakenReservedAndInvalidNames() {
        add("warm", 0, null);
        assertEquals(ErrorCode.CONFLICT, refusal("warm"));
        for (String name : List.of("rejected-7", "withheld-1", "", "a/b")) {
            assertEquals(ErrorCode.USAGE, refusal(name), name);
        }
    }

    @Test
    void automaticCheckpointsDoNotCountTowardsTheLimit() {
        add("withheld-1", 0, "unsigned");
        for (int i = 0; i < MemoryEntry.MAX_CHECKPOINTS; i++) {
            checkpoints.requireAddable(checkpoints.nextName());
            add(checkpoints.nextName(), i, null);
        }
        assertEquals(ErrorCode.REFUSED, refusal("more"));
    }
}
