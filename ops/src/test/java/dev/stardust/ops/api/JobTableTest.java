package dev.stardust.ops.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class JobTableTest {
    @Test
    void findsAJobOnlyByAUniquePrefix() {
        JobTable table = new JobTable();
        Set<String> initials = new HashSet<>();
        Job last;
        do {
            last = table.start("request", "ann", job -> new CompletableFuture<>());
        } while (initials.add(last.id().substring(0, 1)));
        String shared = last.id().substring(0, 1);

        assertSame(last, table.get(last.id().substring(0, 13)));
        assertEquals(
                ErrorCode.USAGE,
                assertThrows(ClusterException.class, () -> table.get(shared)).code());
        assertEquals(
                ErrorCode.NOT_FOUND,
                assertThrows(ClusterException.class, () -> table.get("x")).code());
    }
}
