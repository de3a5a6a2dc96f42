package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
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
        assertEquals("local\n", shell("db", "cat /note"));
        cluster.startNode("node-3");
        eventually(
                "node-3 has deleted its stale volume",
                () -> Files.notExists(cluster.member("node-3").data().resolve("volumes/rows")));
    }

    @Test
    @Tag("soak")
    void aFailoverLosesOnlyTheWritesThatTheUserHasGivenUp() throws Exception {
        String vms = Stream.of("name: kept", "name: disposable, restartFrom: image", "name: local, durability: local")
                .map(vm -> "{" + VM + vm + ", restart: always, " + on("node-3") + "}")
                .collect(Collectors.joining(", "));
        user.with("deploy", "name: roots\nvms: [" + vms + "]").ok();
        for (String vm : List.of("kept", "disposable", "local")) {
            shell(vm, "echo first >/rows; sync");
        }
        user.out("snapshot create kept --name saved");
        user.out("run -d --name copy --from saved");
        if (!user.of("copy", "host").equals("node-3")) {
            user.out("migrate copy --to node-3");
        }
        shell("copy", "echo second >>/rows; sync");
        List.of("kept", "disposable", "copy").forEach(user::awaitFailoverReady);
        assertTrue(user.out("explain local").contains("its disks have 'durability: local'"));

        cluster.loseHost("node-3");
        for (String vm : List.of("kept", "disposable", "copy")) {
            eventually(vm + " has failed over", () -> !user.of(vm, "host").equals("node-3"));
        }
        assertEquals("first\n", shell("kept", "cat /rows"));
        assertEquals("first\nsecond\n", shell("copy", "cat /rows"));
        assertEquals("", shell("disposable", "cat /rows; true"));
        assertEquals("node-3", user.of("local", "host"));
        cluster.startNode("node-3");
        assertEquals("first\n", shell("local", "cat /rows"));
    }

    @Test
    @Tag("soak")
    void aVmThatStartedWithoutCopiesGetsThemAtItsNextStart() throws Exception {
        String file = "name: late\nvms: [{" + VM + "name: db, restart: always, " + on("node-2") + "%s}]";
        user.with("deploy", file.formatted(", restartFrom: image")).ok();
        shell("db", "echo first >/rows; sync");
        user.with("deploy", file.formatted("")).ok();
        eventually(() ->
                assertEquals("db", user.get("/cluster").at("/withoutCopies/0").asText()));
        assertTrue(user.out("explain db").contains("They get copies at its next start"));

        user.out("restart db");
        user.awaitFailoverReady("db");
        assertEquals(0, user.get("/cluster").path("withoutCopies").size());
        cluster.loseHost("node-2");
        eventually("db has failed over", () -> !user.of("db", "host").equals("node-2"));
        assertEquals("first\n", shell("db", "cat /rows"));
    }
}
