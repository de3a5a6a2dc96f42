package dev.stardust.chaos.s3;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.s3.FaultProxy.Fault;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Injects faults between real nodes and their L4. */
@Tag("soak")
@Timeout(900)
class BucketFaultTest {
    private final String prefix = UUID.randomUUID().toString();

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    private Path directory;

    @Test
    void writesQueueAndReadsUsePeersWhileTheBucketFails() throws Exception {
        try (FaultProxy proxy = new FaultProxy(S3Server.shared().port());
                BucketCluster cluster = new BucketCluster(
                        directory.resolve("n"), 3, BucketCluster.evictingTo(S3Server.url(prefix, proxy)))) {
            proxy.inject(Fault.THROTTLE);
            cluster.importImage("first", 4);
            cluster.importImage("second", 60);
            cluster.operator.await("/tiers", "", "throttling");
            assertTrue(cluster.tier("l4", "queuedBytes") >= 64 << 20);
            cluster.startReader("early", "first");
            cluster.assertReads("early", "first", 4);
            assertTrue(cluster.tier("peers", "reads") > 0);
            cluster.out("rm -f early");
            cluster.out("image rm first");

            proxy.inject(request -> request.startsWith("PUT") ? Fault.STALL : Fault.NONE);
            cluster.operator.await("/cluster/buckets", "", "slow");
            LocalCluster.killNode(cluster.operator.at());
            proxy.inject(Fault.DOWN);
            cluster.restart(cluster.operator.at());
            proxy.inject(Fault.NONE);
            cluster.awaitEvicted();
            assertTrue(BucketCluster.storedMib(prefix) < 96, "two replicas, but about one upload");
            assertTrue(BucketCluster.objects(prefix).size() < 20);

            cluster.operator.at("n-3").out("node leave");
            cluster.out("prune");
            cluster.startReader("late", "second");
            cluster.assertReads("late", "second", 60);
        }
    }

    @Test
    void guestsWaitForCorrectBytesAndAFormerTierStaysReadable() throws Exception {
        try (FaultProxy proxy = new FaultProxy(S3Server.shared().port());
                BucketCluster cluster = new BucketCluster(
                        directory.resolve("n"), 1, BucketCluster.evictingTo(S3Server.url(prefix, proxy)))) {
            String url = S3Server.url(prefix, proxy);
            Member node = cluster.operator.at();
            proxy.inject(request -> request.matches("GET [^?]*") ? Fault.CORRUPT : Fault.NONE);
            cluster.importImage("first", 16);
            cluster.importImage("second", 2);
            cluster.operator.await("/tiers", "", "wrong bytes");
            assertTrue(cluster.tier("l2", "usedBytes") > 17 << 20, "unverified chunks are not evicted");
            proxy.inject(Fault.NONE);
            cluster.awaitEvicted();

            long manifestRead = proxy.downloadedBytes() + (1 << 20);
            proxy.inject(request -> proxy.downloadedBytes() > manifestRead && request.matches("GET [^?]*")
                    ? Fault.CORRUPT
                    : Fault.NONE);
            cluster.startReader("waits", "first");
            cluster.operator.await("/tiers", "", "wrong bytes");
            proxy.inject(Fault.DOWN);
            cluster.operator.await("/tiers", "", "cannot ");
            assertTrue(cluster.diskHash("waits").isEmpty());
            proxy.inject(Fault.NONE);
            cluster.assertReads("waits", "first", 16);

            cluster.operator.type("cluster buckets detach " + url).refused(4, "--l4-url");
            cluster.settings.clear();
            cluster.settings.add("AWS_ACCESS_KEY_ID=");
            cluster.restart(node);
            cluster.operator.await("/tiers", "", "is not this node's --l4-url");
            Files.delete(node.data().resolve("s3-credentials"));
            assertTrue(cluster.operator
                    .type("run --name denied --memory 32MiB --image second")
                    .err()
                    .contains("s3-credentials"));
            S3Server.authorize(node.data());
            cluster.out("cluster buckets detach " + url);
            proxy.inject(Fault.DOWN);
            cluster.startReader("local", "second");
            cluster.assertReads("local", "second", 2);
            assertFalse(Files.readString(node.data().resolve("node.log"))
                    .contains(S3Server.CREDENTIALS.get("AWS_SECRET_ACCESS_KEY")));
        }
    }
}
