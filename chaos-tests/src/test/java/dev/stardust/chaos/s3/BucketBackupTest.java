package dev.stardust.chaos.s3;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.linux.ContainerRequirements;
import dev.stardust.chaos.linux.DaxImage;
import dev.stardust.chaos.s3.FaultProxy.Fault;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.resource.Buckets;
import java.io.RandomAccessFile;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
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
            "{name: shop, vms: [{name: web, memory: 32MiB, image: kept, args: rate_mibs=0, restart: always}]}";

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
            for (String vm : List.of("kill", "pause", "sleep")) {
                old.startReader(vm, "kept");
                old.assertReads(vm, "kept", 2);
                old.out(vm + " " + vm);
            }
            old.startReader("replaced", "kept");
            old.out("kill replaced");
            old.out("cluster set network-subnet 10.9.0.0/24");
            old.out("cluster set reserve host");
            old.out("cluster backup --to " + url);
            assertEquals(List.of("stopped", "paused", "sleeping"), old.states("kill", "pause", "sleep"));
            old.out("unpause pause");
            old.out("wake sleep");
            old.out("pause pause");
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
        try (BucketCluster small = BucketCluster.inJvm(directory.resolve("small"), 16)) {
            assertRefused("cannot place web", small.operator.type("cluster restore --dry-run --from " + url));
        }
        try (BucketCluster fresh = BucketCluster.inJvm(directory.resolve("new"), 4096)) {
            fresh.operator
                    .type("cluster restore --from " + S3Server.shared().url("empty"))
                    .refused(3, "has no backups");
            fresh.out("cluster restore --dry-run --from " + url);
            assertEquals("", fresh.out("image ls -q"));
            fresh.out("cluster restore --yes --from " + url);
            assertEquals(List.of("stopped", "running", "running"), fresh.states("kill", "pause", "sleep"));
            assertTrue(fresh.out("cluster set").contains("10.9.0.0/24"));
            assertTrue(fresh.out("cluster set").lines().anyMatch(line -> line.matches("reserve +host\\b.*")));
            fresh.assertReads("web", "kept", 2);
            assertTrue(fresh.operator.with("plan", DEPLOYMENT).ok().out().contains("same"));
            fresh.operator.type("cluster restore --yes --from " + url).refused(4, "already has");
            fresh.out("cluster buckets detach " + url);
            assertEquals("", fresh.out("cluster buckets ls -q"));
            // The same happens if the download in the background finishes first.
            fresh.out("cluster buckets detach " + url);
            fresh.operator
                    .type("cluster buckets detach " + S3Server.shared().url("empty"))
                    .refused(3, "does not use");
            fresh.out("start kill");
            fresh.operator.type("run -d --name kill --from kill-backup").refused(4, "already exists");
            fresh.out("run -d --name replaced --from replaced-backup");
            for (String vm : List.of("kill", "pause", "sleep", "replaced")) {
                fresh.assertReads(vm, "kept", 2);
                fresh.out("rm --force " + vm);
            }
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
            assertDamageIsRepaired(fresh);
            assertScheduleKeepsTheLatest(fresh);
            fresh.out("volume export data " + directory.resolve("after"));
            assertEquals(-1, Files.mismatch(directory.resolve("before"), directory.resolve("after")));
            assertTrue(Files.readString(directory.resolve("after"), StandardCharsets.ISO_8859_1)
                    .contains(prefix));
        }
    }

    /** Unlike {@link Cli.Answer#refused}, accepts warnings before the error. */
    private static void assertRefused(String reason, Cli.Answer answer) {
        assertEquals(6, answer.code(), answer::toString);
        assertTrue(answer.err().substring(answer.err().indexOf("stardust: ")).contains(reason), answer::toString);
    }

    private void assertDamageIsRepaired(BucketCluster cluster) throws Exception {
        String backUp = "cluster backup --to " + S3Server.shared().url(prefix + "-damaged");
        cluster.out(backUp);
        Path largest = BucketCluster.objects(prefix + "-damaged").stream()
                .max(Comparator.comparingLong(object -> object.toFile().length()))
                .orElseThrow();
        try (RandomAccessFile pack = new RandomAccessFile(largest.toFile(), "rw")) {
            pack.seek(1 << 20);
            pack.writeLong(0);
            assertTrue(cluster.operator.type(backUp + " --verify").ok().err().contains("damaged packs"));
            pack.setLength(2 << 20);
            assertTrue(cluster.operator.type(backUp).ok().err().contains("damaged packs"));
        }
        Cli.Answer repaired = cluster.operator.type(backUp + " --verify").ok();
        assertTrue(repaired.out().contains("verified") && repaired.err().isEmpty(), repaired::toString);
    }

    private void assertScheduleKeepsTheLatest(BucketCluster cluster) throws Exception {
        String url = S3Server.shared().url(prefix + "-damaged");
        List<String> manual =
                cluster.out("cluster backups ls -q " + url).lines().toList();
        cluster.out("cluster backups schedule --every 1s --keep-last 1 " + url);
        cluster.operator.await("/events", "", "has expired");
        cluster.operator.type("cluster buckets detach " + url).refused(4, "schedule --off");
        cluster.out("cluster backups schedule --every 1d --keep-last 1 " + url);
        cluster.out("cluster backup --to " + url); // Waits for a scheduled backup in progress.
        eventually(
                "one scheduled backup is left",
                () -> cluster.operator
                                .get("/cluster/backups?url=" + URLEncoder.encode(url, StandardCharsets.UTF_8))
                                .size()
                        == manual.size() + 2);
        assertTrue(cluster.out("cluster backups ls -q " + url).lines().toList().containsAll(manual));
        assertEquals(86_400, cluster.metric("backup_interval_seconds"));
        assertTrue(cluster.out("cluster backups schedule --off").startsWith("schedule  off"));
        assertTrue(cluster.metric("backup_age_seconds") >= 0);
        cluster.out("cluster buckets detach " + url);
        assertEquals(Double.NaN, cluster.metric("backup_age_seconds"), "the backup in the other bucket was removed");
    }

    @Test
    @Tag("soak")
    void aRestoreFailsUntilTheHostHasTheSecret() throws Exception {
        ContainerRequirements.assumeContainers();
        String url = S3Server.shared().url(prefix);
        Path secret = Files.writeString(directory.resolve("secret"), "hush");
        try (BucketCluster cluster = BucketCluster.inJvm(directory.resolve("one"), 4096)) {
            cluster.out("image import --name app " + DaxImage.write(directory, 1));
            cluster.out(
                    "run -d --name db --runtime container --net none -m 32MiB --restart on-failure --durability replicated --secret k="
                            + secret + " app sleep 999");
            cluster.operator.shell("db", "echo unflushed >/file");
            cluster.out("pause db");
            cluster.out("cluster backup --to " + url);
            assertEquals(List.of("paused"), cluster.states("db"));
            cluster.out("rm --force db");
            cluster.out("image rm app");
            Files.delete(secret);
            for (String option : List.of("--dry-run", "--yes")) {
                assertRefused(
                        "cannot read secret k", cluster.operator.type("cluster restore " + option + " --from " + url));
            }
            assertOverlappingRestoresFail(cluster, url);
            Files.writeString(secret, "hush");
            cluster.out("cluster restore --yes --from " + url);
            assertEquals("unflushed\nhush", cluster.operator.shell("db", "cat /file /run/secrets/k"));
            assertTrue(cluster.out("inspect db").contains("replicated"));
            cluster.out("rm --force db");
        }
    }

    @Test
    @Tag("soak")
    void oneVolumeOrDeploymentIsRestoredIntoTheRunningCluster() throws Exception {
        ContainerRequirements.assumeContainers();
        String restore = "cluster restore --yes --from " + S3Server.shared().url(prefix);
        String common = "image: app, runtime: container, memory: 32MiB, stopTimeoutS: 0";
        String file = "{name: shop, vms: [{name: db, " + common
                + ", command: [sh, -c, 'sleep 2; touch /run/up; exec sleep 999'],"
                + " health: {command: [test, -f, /run/up], intervalS: 1, startPeriodS: 60}, volumes: [{name: data, path: /data, size: 32MiB}]},"
                + " {name: web, " + common + ", command: [sleep, '999'], dependsOn: {db: healthy}}," + " {name: mail, "
                + common + ", command: ['true'], schedule: '0 0 29 2 *'}]}";
        try (BucketCluster cluster = BucketCluster.inJvm(directory.resolve("one"), 4096)) {
            cluster.out("image import --name app " + DaxImage.write(directory, 1));
            cluster.operator.with("deploy", file).ok();
            cluster.operator.shell("db", "echo saved >/data/file");
            cluster.out("volume create other --size 16MiB");
            cluster.out("deployment clone shop trial --ttl 1h");
            cluster.out("cluster backup --to " + S3Server.shared().url(prefix));
            String expiry = expiryOfClone(cluster);
            cluster.out("deployment rm --force trial");
            cluster.operator.shell("db", "echo later >/data/file");

            assertTrue(
                    cluster.operator.type(restore + " --volume data").err().contains("choose another name with --as"));
            assertTrue(cluster.operator
                    .type(restore + " --volume date")
                    .err()
                    .contains("but it has data, other, trial-data"));
            assertTrue(
                    cluster.operator.type(restore + " --deployment shop").err().contains("already has"));
            cluster.out(restore + " --volume data --as old");
            assertEquals(
                    "saved\n", cluster.out("run --rm --runtime container --net none -v old:/data app cat /data/file"));
            assertEquals("later\n", cluster.operator.shell("db", "cat /data/file"));

            assertFalse(cluster.operator
                    .type(restore + " --deployment shop --as copy")
                    .ok()
                    .err()
                    .contains("not restored"));
            assertTrue(cluster.operator.of("copy-mail", "reason").contains("scheduled jobs do not run"));
            assertEquals(List.of("running", "running"), cluster.states("copy-db", "copy-web"));
            assertEquals("saved\n", cluster.operator.shell("copy-db", "cat /data/file"));
            assertEquals("later\n", cluster.operator.shell("db", "cat /data/file"));
            cluster.operator.with("deploy --name copy", file).ok();
            assertTrue(cluster.out("deployment ls").contains("confined copy of shop"));
            assertTrue(cluster.operator.with("deploy --unconfined", file).err().contains("it was not restored"));
            cluster.operator.with("deploy --name copy --unconfined", file).ok();
            cluster.operator.with("deploy --name copy", file).ok();
            assertFalse(cluster.out("deployment ls").contains("confined"));
            assertEquals("saved\n", cluster.operator.shell("copy-db", "cat /data/file"));
            cluster.out("deployment rm --force copy");

            assertTrue(cluster.operator
                    .type(restore + " --deployment trial")
                    .ok()
                    .err()
                    .contains("3600 s after the restore"));
            assertTrue(expiryOfClone(cluster).compareTo(expiry) > 0);
            cluster.out("deployment rm --force trial");
            cluster.out("deployment rm shop@1");

            cluster.out("deployment rm --force shop");
            cluster.out("volume rm data old other copy-data");
            cluster.out("prune");
            cluster.out(restore + " --deployment shop");
            assertEquals("healthy", cluster.operator.of("db", "health"));
            assertEquals(List.of("running", "running"), cluster.states("db", "web"));
            assertEquals("saved\n", cluster.operator.shell("db", "cat /data/file"));
            assertEquals("data\n", cluster.out("volume ls -q"));
            assertFalse(cluster.out("cluster buckets ls").contains("restoring"));
            assertTrue(cluster.operator.with("plan", file).ok().out().contains("same"));
            cluster.out("deployment rm --force shop");
        }
    }

    private static String expiryOfClone(BucketCluster cluster) throws Exception {
        return cluster.out("deployment inspect trial --format {{.summary.expires}}")
                .strip();
    }

    @Test
    @Tag("soak")
    void theSecretsOfABackupNeedItsKey() throws Exception {
        ContainerRequirements.assumeContainers();
        String url = S3Server.shared().url(prefix);
        Path key = directory.resolve("recovery.key");
        String large = "hush".repeat(50_000);
        try (BucketCluster cluster = new BucketCluster(directory.resolve("one"), 1)) {
            cluster.out("image import --name app " + DaxImage.write(directory, 1));
            assertTrue(
                    cluster.operator.with("secret set small", "hush").ok().err().contains("export-key"));
            cluster.out("cluster export-key " + key);
            assertEquals(
                    "", cluster.operator.with("secret set large", large).ok().err());
            cluster.operator
                    .with(
                            "deploy",
                            """
                    name: d
                    vms:
                      - {name: db, image: app, runtime: container, memory: 32MiB, command: [sleep, "999"], stopTimeoutS: 0,
                         env: {KEY: {secret: small}}, files: [{path: /large, secret: large}]}
                    """)
                    .ok();
            cluster.out("snapshot create db --name saved");
            cluster.out("cluster backup --to " + url);
        }
        try (BucketCluster cluster = new BucketCluster(directory.resolve("without-key"), 1)) {
            cluster.operator.with("secret set small", "new").ok();
            cluster.operator.with("secret set large", "file").ok();
            cluster.out("cluster restore --yes --from " + url);
            cluster.out("run -d --name copy --from saved");
            for (String vm : List.of("db", "copy")) {
                assertEquals("new\nfile", cluster.operator.shell(vm, "echo $KEY; cat /large"));
            }
        }
        try (BucketCluster cluster = new BucketCluster(directory.resolve("two"), 1)) {
            for (String option : List.of("--dry-run", "--yes")) {
                assertRefused(
                        "stardust cluster import-key FILE",
                        cluster.operator.type("cluster restore " + option + " --from " + url));
            }
            cluster.out("cluster import-key " + key);
            cluster.out("cluster restore --yes --from " + url);
            cluster.out("prune");
            assertEquals("hush\n" + large, cluster.operator.shell("db", "echo $KEY; cat /large"));
        }
    }

    /** Each request finds the VM of an earlier one, until that VM has started and turns out to lack its secret. */
    private static void assertOverlappingRestoresFail(BucketCluster cluster, String url) {
        ApiClient api = cluster.nodes.client(cluster.operator.at());
        List<String> jobs = new ArrayList<>();
        eventually("the first restore has ended", () -> {
            if (jobs.size() < 100) { // A node keeps a limited number of jobs.
                JsonNode job = api.post(Buckets.RESTORE.path(), Map.of("url", url, "confirmed", true));
                jobs.add("/jobs/" + job.path("job").asText());
            }
            return api.get(jobs.get(0)).path("state").asText().equals("failed");
        });
        for (String job : jobs) {
            cluster.operator.await(job, "message", "cannot read secret k");
        }
    }

    @Test
    @Tag("soak")
    void aRunningVmThatBootedThroughABiosIsBackedUp() throws Exception {
        String url = S3Server.shared().url(prefix);
        try (BucketCluster cluster = new BucketCluster(directory.resolve("one"), 1)) {
            cluster.importImage("kept", 2);
            cluster.operator
                    .with(
                            "deploy",
                            "{name: old, vms: [{name: bios, memory: 32MiB, boot: bios, cd: kept, image: kept}]}")
                    .ok();
            cluster.out("cluster backup --to " + url);
            assertEquals(List.of("running"), cluster.states("bios"));
            cluster.out("deployment rm --force old");
            cluster.out("image rm kept");
            cluster.out("cluster restore --yes --from " + url);
            assertEquals(List.of("running"), cluster.states("bios"));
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
                old.out("run --name shares -v notes:/notes busybox true");
                old.out("run -d --name writer -v notes:/notes busybox sleep 9999");
                old.operator.shell("writer", "echo asleep >/notes/file");
                old.operator.with("deploy", file).ok();
                proxy.inject(request -> request.matches("PUT .*/backups/.*") ? Fault.STALL : Fault.NONE);
                old.nodes.client(old.operator.at()).post("/cluster/backups", Map.of("url", url));
                eventually("the packs are uploaded", () -> proxy.requests().stream()
                        .anyMatch(request -> request.matches("PUT .*/backups/.*")));
                LocalCluster.killNode(old.operator.at());
                proxy.inject(Fault.DOWN);
                old.restart(old.operator.at());
                proxy.inject(Fault.NONE);
                assertEquals("", old.out("cluster backups ls -q " + url));
                old.operator.shell("db", "echo volume >/data/file; echo disk >/file");
                old.out("sleep writer");
                long uploaded = proxy.uploadedBytes();
                old.out("cluster backup --to " + url);
                assertEquals(List.of("sleeping"), old.states("writer"));
                assertEquals("asleep\n", old.operator.shell("writer", "cat /notes/file"));
                assertTrue(proxy.uploadedBytes() - uploaded < 1 << 20);
            }
            try (BucketCluster fresh = new BucketCluster(directory.resolve("new"), 2)) {
                fresh.out("cluster restore --yes --from " + url);
                proxy.inject(Fault.STALL);
                assertTrue(fresh.out("cluster buckets ls").contains("restoring"));
                fresh.restart(fresh.nodes.member("new-1"));
                fresh.restart(fresh.nodes.member("new-2"));
                proxy.inject(Fault.NONE);
                eventually(
                        "the download has finished",
                        () -> fresh.operator.get("/cluster/buckets").isEmpty());
                assertEquals(
                        "volume\ndisk\n", fresh.operator.shell("db", "cat /data/file /file; touch /data/new; sync"));
                assertTrue(fresh.operator.with("plan", file).ok().out().contains("same"));
                assertEquals(
                        List.of("idle-backup", "once-backup", "shares-backup"),
                        fresh.out("snapshot ls -q").lines().sorted().toList());
                fresh.out("run --name idle --host new-1 --from idle-backup");
                fresh.assertReads("idle", "cold", 8);
                assertEquals(List.of("stopped", "stopped"), fresh.states("once", "shares"));
                assertEquals("asleep\n", fresh.operator.shell("writer", "cat /notes/file"));
                fresh.out("rm --force writer");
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
            old.out("pause app");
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
            eventually("the leader has recorded progress", () -> percent.getAsInt() > 0);
            proxy.inject(Fault.STALL);
            String follower =
                    fresh.operator.get("/cluster").path("leader").asText().equals("new-1") ? "new-2" : "new-1";
            FutureTask<String> detach =
                    new FutureTask<>(() -> fresh.operator.at(follower).out("cluster buckets detach " + url));
            new Thread(detach).start();
            eventually("the follower has claimed the download", () -> percent.getAsInt() == 0);
            proxy.inject(Fault.NONE);
            detach.get();
            assertEquals("", fresh.out("cluster buckets ls -q"));
            fresh.startReader("reader", "large");
            fresh.assertReads("reader", "large", 128);
        }
    }
}
