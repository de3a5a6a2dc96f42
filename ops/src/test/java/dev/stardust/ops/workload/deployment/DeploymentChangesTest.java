package dev.stardust.ops.workload.deployment;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import dev.stardust.vm.state.Revision;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class DeploymentChangesTest {
    private static Integer before(String... files) {
        NavigableMap<Integer, Revision> all = new TreeMap<>();
        for (String text : files) {
            all.put(all.size() + 1, Revision.of("f.yaml", text, Map.of(), "", false, Set.of()));
        }
        return DeploymentChanges.previousRevision(all);
    }

    @Test
    void aRollbackSkipsUpdatesThatWereRolledBackAutomatically() {
        assertEquals(2, before("old", "new", "old"));
        assertEquals(1, before("old", "new", "new", "new"));
        assertNull(before("only", "only"));
    }
}
