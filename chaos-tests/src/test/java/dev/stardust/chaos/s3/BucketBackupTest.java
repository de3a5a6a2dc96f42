package dev.stardust.chaos.s3;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.s3.FaultProxy.Fault;
import dev.stardust.ops.demo.LocalCluster;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntSupplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/** Backs up real clusters to S3Proxy, kills all their hosts, and restores them into new clusters. */
@Timeout(600)
class BucketBackupTest {
    private static final String DEPLOYMENT =
            "{name: shop, vms: [{name: web, memory: 32MiB, image: kept, args: rate_mibs=0}]}";

    private final String prefix = UUID.randomUUID().toString();

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    private Path directory;

    @Test
    void aClusterWithEvictedChunksIsRebuiltFromItsBucket() throws Exception {
        String url = S3Server.shared().url(prefix);
        try (BucketCluster old = new BucketCluster(directory.resolve("old"), 1, BucketCluster.evictingTo(url))) {
            old.importImage("kept", 2);
            old.importImage("removed", 4);
            old.importImage("garbage", 8);
            old.awaitEvicted();
            old.out("image rm garbage");
            old.operator.with("deploy", DEPLOYMENT).ok();
            old.assertReads("web", "kept", 2);
            assertTrue(old.tier("l4", "reads") > 0);
            old.out("snapshot create web --name saved");
            Path files = Files.createDirectory(directory.resolve("files"));
            Files.writeString(files.resolve("file"), prefix);
            String disk = directory.resolve("data.ext4").toString();
            External.run(60, List.of("/sbin/mke2fs", "-q", "-t", "ext4", "-d", files.toString(), disk, "16M"));
            old.out("volume import data " + disk);
            old.out("cluster backup --to " + url);
            // The VM's boot set is recorded once, which may happen between any two backups.
            String repeated = old.out("cluster backup --to " + url) + old.out("cluster backup --to " + url);
            assertTrue(repeated.contains(" 0 B uploaded"), repeated);
            assertEquals(
                    2,
                    old.out("cluster backups rm --keep-last 1 " + url).lines().count());
            old.operator.type("cluster restore --yes --from " + url).refused(4, "images/kept");
            old.out("image rm removed");
            long before = BucketCluster.storedMib(prefix);
            old.out("prune");
            assertTrue(BucketCluster.storedMib(prefix) <= before - 7);
            // Last, because an export holds back garbage collection for a while.
            old.out("volume export data " + directory.resolve("before"));
        }
        List<Path> objects = BucketCluster.objects(prefix);
        try (BucketCluster fresh = new BucketCluster(directory.resolve("new"), 1)) {
            fresh.operator
                    .type("cluster restore --from " + S3Server.shared().url("empty"))
                    .refused(3, "has no backups");
            fresh.out("cluster restore --yes --from " + url);
            assertTrue(fresh.out("cluster buckets ls").contains("restoring"));
            fresh.assertReads("web", "kept", 2);
            assertTrue(fresh.operator.with("plan", DEPLOYMENT).ok().out().contains("same"));
            fresh.operator.type("cluster restore --yes --from " + url).refused(4, "already has");
            // On a slow host, the background download has already removed the bucket.
            fresh.operator.type("cluster buckets detach " + url);
            assertEquals("", fresh.out("cluster buckets ls -q"));
            fresh.startReader("reader", "removed");
            fresh.assertReads("reader", "removed", 4);
            fresh.out("snapshot restore web saved");

            String foreign = fresh.out("cluster backups ls -q " + url).strip();
            fresh.operator.type("cluster backups rm " + url + " " + foreign).refused(6, "another cluster");
            String own = fresh.out("cluster backup --to " + url).split("[ :]")[1];
            fresh.out("cluster backups rm " + url + " " + own);
            fresh.out("prune");
            assertTrue(BucketCluster.objects(prefix).containsAll(objects));
            assertTrue(BucketCluster.objects(prefix).size() > objects.size(), "chunks in use stay in every bucket");
            fresh.out("volume export data " + directory.resolve("after"));
            assertEquals(-1, Files.mismatch(directory.resolve("before"), directory.resolve("after")));
            assertTrue(Files.readString(directory.resolve("after"), StandardCharsets.ISO_8859_1)
                    .contains(prefix));
        }
    }

    @Test
    @Tag("soak")
    void aPartialBackupSkipsADeadHostAndAllObjectsWithALostChunk() throws Exception {
        String url = S3Server.shared().url(prefix);
        try (BucketCluster old = new BucketCluster(directory.resolve("old"), 3)) {
            old.importImage("kept", 2);
            old.importImage("lost", 2);
            old.startReader("user", "lost");
            old.assertReads("user", "lost", 2);
            old.out("volume create away --size 16MiB --host old-3");
            old.damage("lost");
            old.operator.type("cluster backup --to " + url).refused(6, "cannot back up images/lost");
            LocalCluster.killNode(old.nodes.member("old-3"));
            old.operator.await("/nodes", "", "dead");
            old.operator.type("cluster backup --to " + url).refused(6, "cannot back up volume away");
            assertEquals("", old.out("cluster backups ls -q " + url));
            assertTrue(old.out("cluster backup --partial --to " + url).contains("-partial:"));
        }
        try (BucketCluster fresh = new BucketCluster(directory.resolve("new"), 1)) {
            String warnings = fresh.operator
                    .type("cluster restore --yes --wait --from " + url)
                    .ok()
                    .err();
            for (String skipped : List.of("images/lost", "vms/user", "volume away")) {
                assertTrue(warnings.contains("lacks " + skipped), warnings);
            }
            assertEquals("kept\n", fresh.out("image ls -q"));
            fresh.startReader("reader", "kept");
            fresh.assertReads("reader", "kept", 2);
        }
    }

    @Test
    @Tag("soak")
    void linuxGuestsKeepTheirDataThroughAKilledBackupAndAKilledDownload() throws Exception {
        String file = "{name: db, vms: [{name: db, image: busybox, memory: 256MiB, command: [sleep, '9999'],"
                + " volumes: [{name: data, path: /data, size: 32MiB, durability: replicated}]}]}";
        try (FaultProxy proxy = new FaultProxy(S3Server.shared().port())) {
            String url = S3Server.url(prefix, proxy);
            try (BucketCluster old = new BucketCluster(directory.resolve("old"), 1)) {
                Cli.of(old.nodes, old.operator.at())
                        .runLong("image", "build", "busybox")
                        .ok();
                old.importImage("cold", 8);
                old.startReader("idle", "cold");
                old.out("kill idle");
                old.out("run --name once -v notes:/notes busybox touch /notes/kept");
                old.operator.with("deploy", file).ok();
                proxy.inject(request -> request.matches("PUT .*/backups/.*") ? Fault.STALL : Fault.NONE);
                old.nodes.client(old.operator.at()).post("/cluster/backups", Map.of("url", url));
                BucketCluster.await("the packs are uploaded", () -> proxy.requests().stream()
                        .anyMatch(request -> request.matches("PUT .*/backups/.*")));
                LocalCluster.killNode(old.operator.at());
                proxy.inject(Fault.DOWN);
                old.restart(old.operator.at());
                proxy.inject(Fault.NONE);
                assertEquals("", old.out("cluster backups ls -q " + url));
                old.operator.shell("db", "echo volume >/data/file; echo disk >/file");
                long uploaded = proxy.uploadedBytes();
                old.out("cluster backup --to " + url);
                assertTrue(proxy.uploadedBytes() - uploaded < 1 << 20);
            }
            try (BucketCluster fresh = new BucketCluster(directory.resolve("new"), 2)) {
                fresh.out("cluster restore --yes --from " + url);
                proxy.inject(Fault.STALL);
                assertTrue(fresh.out("cluster buckets ls").contains("restoring"));
                fresh.restart(fresh.nodes.member("new-1"));
                fresh.restart(fresh.nodes.member("new-2"));
                proxy.inject(Fault.NONE);
                BucketCluster.await(
                        "the download has finished",
                        () -> fresh.operator.get("/cluster/buckets").isEmpty());
                assertEquals(
                        "volume\ndisk\n", fresh.operator.shell("db", "cat /data/file /file; touch /data/new; sync"));
                assertTrue(fresh.operator.with("plan", file).ok().out().contains("same"));
                assertEquals(
                        List.of("idle-backup", "once-backup"),
                        fresh.out("snapshot ls -q").lines().sorted().toList());
                fresh.out("run --name idle --host new-1 --from idle-backup");
                fresh.assertReads("idle", "cold", 8);
                fresh.out("run -d --name once --from once-backup");
                assertEquals("data\nnotes\n", fresh.out("volume ls -q"));
            }
        }
    }

    @Test
    @Tag("soak")
    void persistentMemoryIsRestoredOnlyWithTheRecoveryKey() throws Exception {
        String url = S3Server.shared().url(prefix);
        Path recovery = directory.resolve("recovery");
        try (BucketCluster old = new BucketCluster(directory.resolve("old"), 1)) {
            Cli.of(old.nodes, old.operator.at())
                    .runLong("image", "build", "busybox")
                    .ok();
            old.out("run -d --name app --host old-1 --memory 160MiB --persistent-memory 16MiB busybox sleep 9999");
            old.operator.shell("app", "echo warm >/run/persistent/region; sync");
            old.out("cluster export-key " + recovery);
            old.out("cluster backup --to " + url);
        }
        try (BucketCluster keyless = new BucketCluster(directory.resolve("keyless"), 1)) {
            assertTrue(keyless.operator
                    .type("cluster restore --yes --from " + url)
                    .ok()
                    .err()
                    .contains("starts empty"));
            assertFalse(keyless.operator.shell("app", "ls /run/persistent").contains("region"));
        }
        Path master =
                Files.writeString(directory.resolve("master"), UUID.randomUUID().toString());
        try (BucketCluster fresh =
                new BucketCluster(directory.resolve("new"), 1, "STARDUST_MASTER_KEY_FILE=" + master)) {
            fresh.out("cluster encrypt --recovery-key " + recovery);
            fresh.operator.type("cluster restore --yes --from " + url).refused(6, "--allow-unencrypted");
            fresh.out("cluster restore --yes --allow-unencrypted --from " + url);
            assertEquals("warm\n", fresh.operator.shell("app", "cat /run/persistent/region"));
        }
    }

    @Test
    @Tag("soak")
    void aFollowerTakesOverTheDownloadOfTheLeader() throws Exception {
        try (BucketCluster old = new BucketCluster(directory.resolve("old"), 1)) {
            old.importImage("large", 128);
            old.out("cluster backup --to " + S3Server.shared().url(prefix));
        }
        try (FaultProxy proxy = new FaultProxy(S3Server.shared().port());
                BucketCluster fresh = new BucketCluster(directory.resolve("new"), 2)) {
            String url = S3Server.url(prefix, proxy);
            IntSupplier percent = () ->
                    fresh.operator.get("/cluster/buckets").at("/0/percent").asInt(-1);
            fresh.out("cluster restore --yes --from " + url);
            proxy.inject(request -> {
                LockSupport.parkNanos(3_000_000_000L);
                return Fault.NONE;
            });
            BucketCluster.await("the leader has recorded progress", () -> percent.getAsInt() > 0);
            proxy.inject(Fault.STALL);
            String follower =
                    fresh.operator.get("/cluster").path("leader").asText().equals("new-1") ? "new-2" : "new-1";
            FutureTask<String> detach =
                    new FutureTask<>(() -> fresh.operator.at(follower).out("cluster buckets detach " + url));
            new Thread(detach).start();
            BucketCluster.await("the follower has claimed the download", () -> percent.getAsInt() == 0);
            proxy.inject(Fault.NONE);
            detach.get();
            assertEquals("", fresh.out("cluster buckets ls -q"));
            fresh.startReader("reader", "large");
            fresh.assertReads("reader", "large", 128);
        }
    }
}
