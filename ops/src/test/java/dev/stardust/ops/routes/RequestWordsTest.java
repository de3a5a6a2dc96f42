package dev.stardust.ops.routes;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Operation;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Volumes;
import java.lang.reflect.Field;
import java.util.List;
import org.junit.jupiter.api.Test;

class RequestWordsTest {
    @Test
    void everyRequestThatIsNotedIsToldInWordsWithItsName() throws IllegalAccessException {
        int noted = 0;
        for (Class<?> resource : List.of(
                Bundles.class,
                Clusters.class,
                Deployments.class,
                Guests.class,
                Images.class,
                Nodes.class,
                Snapshots.class,
                Upkeep.class,
                Uploads.class,
                Vms.class,
                Volumes.class)) {
            for (Field field : resource.getFields()) {
                if (field.get(null) instanceof Operation<?, ?> operation && Witness.isNoted(operation)) {
                    String words = RequestWords.of(operation, "it-1");
                    assertFalse(words.contains("/"), words);
                    assertTrue(!operation.path().contains("{") || words.contains(" it-1"), words);
                    noted++;
                }
            }
        }
        assertTrue(noted > 0);
    }

    @Test
    void aNameThatIsMissingLeavesNoGap() {
        assertEquals("run VM web", RequestWords.of(Vms.RUN, "web"));
        assertEquals("run VM", RequestWords.of(Vms.RUN, ""));
    }
}
