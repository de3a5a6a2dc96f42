package dev.stardust.chaos.s3;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Checks the chunks of a single host, whose only other copies are in a bucket. */
@Tag("soak")
@Timeout(600)
class BucketCheckTest {
    @Test
    void checkLeavesEvictedChunksInTheBucketAndRepairsDamagedOnesFromIt(
            @TempDir(cleanup = CleanupMode.ON_SUCCESS) Path directory) throws Exception {
        String[] evicting =
                BucketCluster.evictingTo(S3Server.shared().url(UUID.randomUUID().toString()));
        try (BucketCluster cluster = new BucketCluster(directory, 1, evicting)) {
            cluster.importImage("data", 2);
            cluster.awaitEvicted();
            cluster.settings.remove(evicting[1]); // From now on, fetched chunks stay on the host.
            cluster.restart(cluster.operator.at());

            JsonNode evicted = cluster.operator.type("cluster check -o json").json();
            assertEquals(0, evicted.findValue("restored").asInt(), evicted::toString);
            assertTrue(cluster.tier("l2", "usedBytes") < 200_000);

            cluster.startReader("first", "data");
            cluster.assertReads("first", "data", 2);
            cluster.damage("data");
            JsonNode damaged = cluster.operator.type("cluster check -o json").json();
            assertEquals(1, damaged.findValue("damaged").asInt(), damaged::toString);
            assertEquals(1, damaged.findValue("restored").asInt(), damaged::toString);
            cluster.startReader("second", "data");
            cluster.assertReads("second", "data", 2);
        }
    }
}
