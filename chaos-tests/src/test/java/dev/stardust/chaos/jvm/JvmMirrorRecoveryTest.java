package dev.stardust.chaos.jvm;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Recovers a cluster on node-1, which has missed the latest writes of one of two unused volumes. */
@Tag("soak")
class JvmMirrorRecoveryTest extends OnThreeHosts {
    private void awaitHealthy(String volume) {
        user.await("/volumes/" + volume, "", "\"state\":\"healthy\"");
    }

    private void run(String volume) throws Exception {
        user.out(RUN + "db -v " + volume + ":/data " + JvmCluster.LINUX + " sleep 100000");
    }

    private String read(String volume) throws Exception {
        run(volume);
        String rows = shell("db", "cat /data/rows");
        user.out("rm --force db");
        return rows;
    }

    @Test
    void volumesContinueOnTheSurvivorAndNewerWritesReturnAsASnapshot() throws Exception {
        for (String volume : new String[] {"kept", "behind"}) {
            user.out("volume create " + volume + " --durability replicated --size 16MiB --host node-2");
            user.type("rm --force db").ok();
            run(volume);
            shell("db", "echo first >/data/rows; sync");
            awaitHealthy(volume);
        }
        cluster.stopNode("node-1");
        user.at("node-2").shell("db", "echo second >>/data/rows; sync");
        user.at("node-2").out("rm --force db");
        cluster.crashNode("node-2");
        cluster.crashNode("node-3");
        cluster.start(cluster.member("node-1"));

        eventually("the recovery is accepted", this::recover);
        user.out("rm --force db"); // The survivor has missed its removal too.
        user.await("/volumes/kept", "host", "node-1");
        user.await("/volumes/behind", "host", "node-1");

        cluster.startNode("node-2");
        cluster.startNode("node-3");
        awaitHealthy("kept");
        awaitHealthy("behind");
        assertEquals("first\n", read("kept"));
        assertEquals("first\n", read("behind"));

        eventually(
                "the newer copy is saved", () -> user.get("/events").toString().contains("behind@diverged-"));
        String events = user.get("/events").toString();
        assertFalse(events.contains("kept@diverged-"), events);
        String snapshot = events.replaceAll(".*(behind@diverged-[0-9a-f]+).*", "$1");
        user.out("volume reset --forget behind " + snapshot);
        assertTrue(read("behind").endsWith("second\n"));
    }

    private boolean recover() {
        try {
            return user.type("cluster recover --yes").code() == 0;
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }
}
