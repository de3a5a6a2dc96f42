package dev.stardust.ops.workload.volume;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.List;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;

final class VolumeClonerTest {
    @Test
    void aFailedCloneKeepsItsCodeAndNamesTheClonesThatWereCreated() {
        Throwable full = new CompletionException(new ClusterException(ErrorCode.REFUSED, "the host is full"));
        ClusterException reported = VolumeCloner.reportingCreated(full, List.of("a", "b"));
        assertEquals(ErrorCode.REFUSED, reported.code());
        assertEquals("the host is full; these clones were created: a, b", reported.getMessage());
        assertEquals(
                "the host is full",
                VolumeCloner.reportingCreated(full, List.of()).getMessage());
    }
}
