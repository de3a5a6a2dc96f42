package dev.stardust.chaos.s3;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Markers;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Encrypts a cluster that has data in a bucket, and rebuilds it from that bucket with the recovery key. */
@Tag("soak")
@Timeout(600)
class EncryptedBucketTest {
    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    private Path directory;

    private String newMasterKey() throws IOException {
        return "STARDUST_MASTER_KEY_FILE="
                + Files.writeString(
                        directory.resolve("master"), UUID.randomUUID().toString());
    }

    @Test
    void bucketRevealsNothingAndIsRestoredWithTheRecoveryKey() throws Exception {
        String prefix = UUID.randomUUID().toString();
        String url = S3Server.shared().url(prefix);
        Path bucket = S3Server.shared().objects().resolve(prefix);
        Markers markers = new Markers(directory);
        for (String image : List.of("earlier", "later")) {
            markers.text(image, new String(BucketCluster.content(image, 2), 100, 24, StandardCharsets.ISO_8859_1));
        }
        try (BucketCluster old = new BucketCluster(
                directory.resolve("old"), 1, newMasterKey(), "STARDUST_L4_URL=" + url, "STARDUST_TIER_COLD_AFTER=1s")) {
            old.importImage("earlier", 2);
            old.awaitEvicted();
            old.startReader("before", "earlier"); // Its worker gets the key while it runs.
            old.assertReads("before", "earlier", 2);
            old.out("cluster backup --to " + url);
            assertTrue(markers.findIn(bucket).contains("earlier in"));

            old.out("cluster export-key " + directory.resolve("recovery"));
            old.out("cluster encrypt");
            assertEquals("", markers.findIn(bucket));
            old.importImage("later", 2);
            old.startReader("after", "later");
            old.assertReads("after", "later", 2);
            long worker = old.operator.get("/vms/after").path("workerPid").asLong();
            assertTrue(Files.readString(Path.of("/proc/" + worker + "/maps")).contains("libgcrypt"));
            old.out("snapshot create before --name saved");
            old.out("cluster backup --to " + url);
            assertEquals(
                    "",
                    markers.findIn(bucket) + markers.findIn(old.operator.at().data()));
        }

        try (BucketCluster fresh = new BucketCluster(directory.resolve("new"), 1, newMasterKey())) {
            fresh.operator.type("cluster restore --yes --from " + url).refused(6, "--recovery-key");
            fresh.out("cluster encrypt --recovery-key " + directory.resolve("recovery"));
            fresh.out("cluster restore --yes --wait --from " + url);
            for (String image : List.of("earlier", "later")) {
                fresh.startReader(image, image);
                fresh.assertReads(image, image, 2);
            }
            fresh.out("clone saved --name resumed");
            assertEquals("", markers.findIn(fresh.operator.at().data()));
        }
    }
}
