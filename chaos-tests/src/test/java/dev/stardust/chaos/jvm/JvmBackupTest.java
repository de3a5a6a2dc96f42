package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.Operator;
import dev.stardust.chaos.s3.S3Server;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks what a backup omits, and how it reports that. */
class JvmBackupTest extends OnThreeHosts {
    @Override
    int hosts() {
        return 1;
    }

    @BeforeAll
    void authorize() throws Exception {
        S3Server.authorize(user.at().data());
    }

    private static String newUrl() throws Exception {
        return S3Server.shared().url(UUID.randomUUID().toString());
    }

    private List<String> backups(String url) throws Exception {
        return user.out("cluster backups ls -q " + url).lines().toList();
    }

    @Test
    @Tag("soak")
    void aBackupIsIncompleteUntilEachWritableBindIsExcluded(@TempDir Path directory) throws Exception {
        String url = newUrl();
        String backUp = "cluster backup --to " + url;
        String job = "{name: dump, " + VM + "command: [exit, '0'], schedule: '0 3 1 1 *', volumes: [%s]}";
        user.with("deploy", "{name: jobs, vms: [" + job.formatted("{name: dumps, path: /dumps, size: 16MiB}") + "]}")
                .ok();
        user.out("snapshot create dump --name unused");
        user.out("snapshot rm unused");
        user.out(backUp);
        assertEquals(0, user.metric("backup_incomplete"), "a job that has not run blocks no backup");
        String complete = backups(url).get(0);

        Path data = Files.createDirectory(directory.resolve("data"));
        Path logs = Files.createDirectory(data.resolve("logs"));
        String binds = "{folder: %s, path: /data}, {folder: %s, path: /logs}, {folder: %s, path: /all, readOnly: true}"
                .formatted(data, logs, directory);
        user.with("deploy", "{name: binds, vms: [" + job.replace("dump", "db").formatted(binds) + "]}")
                .ok();
        user.type(backUp).refused(6, "is stored", "--exclude-bind " + data + " --exclude-bind " + logs + "\n");
        user.type(backUp + " --partial --exclude-bind " + data).refused(6, "and add --exclude-bind " + logs + "\n");
        assertEquals(1, user.metric("backup_incomplete"));
        assertTrue(user.out("cluster backups schedule").contains("latest    " + complete));
        assertTrue(backups(url).get(2).endsWith("-without-binds"));

        Cli.Answer restore = user.type("cluster restore --yes --deployment jobs --as copy --from " + url)
                .ok();
        assertTrue(restore.out().contains("-without-binds"), restore::toString);
        assertEquals("copy-dumps\ndumps\n", user.out("volume ls -q"));

        String schedule = "cluster backups schedule --keep-last 1 " + url;
        assertTrue(user.out(schedule + " --every 1s").contains("problem   each backup is incomplete"));
        user.await("/events", "", "-without-binds has expired");
        user.out(schedule + " --every 1d");
        assertEquals(1, user.metric("backup_incomplete"));

        String shown = user.out(schedule + " --exclude-bind " + data + "/ --exclude-bind " + logs);
        assertTrue(shown.contains("excludes  " + data + "\n") && !shown.contains("problem"), shown);
        eventually("a complete backup clears the alert", () -> user.metric("backup_incomplete") == 0);
        user.out(backUp);
        user.out("cluster backups schedule --off");
        String warnings = user.type(backUp + " --exclude-bind " + data + " --exclude-bind " + logs)
                .ok()
                .err();
        assertTrue(warnings.contains("VM db mounts a host directory, so a restore does not start it"), warnings);
        assertEquals(0, user.metric("backup_incomplete"));
    }

    @Test
    void anUnencryptedBackupOmitsTheMemoryOfVmsWithSecrets(@TempDir Path directory) throws Exception {
        String url = newUrl();
        Path secret = Files.writeString(directory.resolve("secret"), "hush");
        user.with(
                        "deploy",
                        "{name: shop, vms: [{name: db, " + VM + "secrets: {key: " + secret + "}}, {name: web, " + VM
                                + "}]}")
                .ok();
        shell("db", "echo flushed >/row; sync");
        shell("web", "echo cached >/row");
        user.out("deployment snapshot shop");
        user.out("snapshot create db --name saved --ttl 1h");
        user.out("snapshot create db --name ram --type memory");
        user.out(RUN + "clone --ttl 2h --from saved");
        user.out("sleep db");
        String memory = state(cluster).all(Kind.SNAPSHOTS).get("saved").spec().memory();
        assertNotNull(memory);

        String warnings = user.type("cluster backup --to " + url).ok().err();
        assertTrue(warnings.contains("omits saved memory") && warnings.contains("saved. To"), warnings);
        assertEquals(0, user.metric("backup_incomplete"));

        try (JvmCluster fresh = new JvmCluster(Files.createDirectory(directory.resolve("fresh")))) {
            S3Server.authorize(fresh.add(1, LocalCluster.freePortBase(1)).data());
            fresh.form(Operator.LIMIT_MS);
            Operator there = fresh.operator();
            Instant before = Instant.now();
            String report =
                    there.type("cluster restore --yes --from " + url).ok().toString();
            assertTrue(
                    report.contains("--ttl of VM clone starts again") && report.contains("--ttl of snapshot saved"),
                    report);
            ClusterState restored = state(fresh);
            for (String path : List.of("/vms/clone", "/snapshots/saved")) {
                Instant expires = Instant.parse(there.get(path).path("expires").asText());
                assertTrue(expires.isAfter(before.plusSeconds(3600)), path);
            }
            assertFalse(restored.all(Kind.SNAPSHOTS).containsKey("ram"));
            restored.all(Kind.SNAPSHOTS)
                    .forEach((name, snapshot) ->
                            assertEquals(snapshot.spec().name().equals("web"), snapshot.ran(), name));
            assertNull(restored.vms().get("clone").asMade().spec().memory());

            there.out("deployment restore shop shop@1 --forget");
            assertEquals("cached\n", there.shell("web", "cat /row"));
            there.out("reset clone --forget");
            there.out(RUN + "copy --from saved");
            for (String vm : List.of("db", "clone", "copy")) {
                there.await("/vms/" + vm, "ready", "true");
                assertEquals("flushed\n", there.shell(vm, "cat /row"), vm);
            }
        }
    }

    @Test
    void theRestoreOfAVolumeWarnsIfItsGuestDidNotFlush() throws Exception {
        String url = newUrl();
        user.with(
                        "deploy",
                        "{name: shop, vms: [{name: db, " + VM + "volumes: [{name: rows, path: /data, size: 16MiB}]}]}")
                .ok();
        shell("db", "echo cached >/data/row");
        user.out("pause db");
        user.out("cluster backup --to " + url);
        user.out("unpause db");

        String warnings = user.type("cluster restore --yes --volume rows --as old --from " + url)
                .ok()
                .err();
        assertTrue(warnings.contains("VM db is paused and did not flush"), warnings);
    }

    private static ClusterState state(JvmCluster of) {
        return ClusterState.of(of.kvStore("node-1").now());
    }
}
