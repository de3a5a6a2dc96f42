package dev.stardust.chaos.jvm;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Files;
import org.junit.jupiter.api.Test;

/** Checks which writes survive the loss of a host. */
class JvmReplicationTest extends OnThreeHosts {
    @Test
    void flushedWritesSurviveAMigrationANodeCrashAndTheLossOfTheHost() throws Exception {
        user.with(
                        "deploy",
                        "name: data\nvms: [{" + VM + "name: db, restart: always, " + on("node-2")
                                + ", volumes: [{name: rows, path: /data, size: 16MiB, durability: replicated}]}]")
                .ok();
        shell("db", "echo first >>/data/rows; echo local >/note; sync");
        user.out("migrate db --to node-3");
        shell("db", "echo migrated >>/data/rows; sync; echo adopted >>/data/rows");
        cluster.crashNode("node-3");
        cluster.startNode("node-3");
        shell("db", "sync; echo unflushed >>/data/rows");
        user.awaitFailoverReady("db");

        cluster.loseHost("node-3");

        user.await("/vms/db", "host", "node-2");
        assertEquals("first\nmigrated\nadopted\n", shell("db", "cat /data/rows"));
        assertEquals(1, user.type("exec db cat /note").code(), "the root disk is not replicated");
        cluster.startNode("node-3");
        await(
                "node-3 has deleted its stale volume",
                () -> Files.notExists(cluster.member("node-3").data().resolve("volumes/rows")));
    }
}
