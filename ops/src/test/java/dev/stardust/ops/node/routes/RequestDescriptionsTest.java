package dev.stardust.ops.node.routes;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.cluster.event.RequestDescriptions;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Vms;
import java.util.List;
import org.junit.jupiter.api.Test;

class RequestDescriptionsTest {
    @Test
    void describesEveryAuditedRequestWithItsObjectName() throws IllegalAccessException {
        List<Operation<?, ?>> audited = RequestPolicyTest.operations().stream()
                .filter(Operation::audited)
                .toList();
        assertFalse(audited.isEmpty());
        for (Operation<?, ?> operation : audited) {
            String words = RequestDescriptions.of(operation, "it-1");
            assertFalse(words.contains("/"), words);
            assertTrue(!operation.path().contains("{") || words.contains(" it-1"), words);
        }
    }

    @Test
    void omitsAMissingName() {
        assertEquals("run VM web", RequestDescriptions.of(Vms.RUN, "web"));
        assertEquals("run VM", RequestDescriptions.of(Vms.RUN, ""));
    }
}
