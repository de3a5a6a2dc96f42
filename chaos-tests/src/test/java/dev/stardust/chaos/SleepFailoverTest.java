package dev.stardust.chaos;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.cli.demo.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("soak")
class SleepFailoverTest {
    @Test
    void sleepingVmRestartsElsewhereAndItsOldHostGivesItUp(@TempDir Path directory) throws Exception {
        try (LocalCluster nodes = new LocalCluster(directory)) {
            int ports = LocalCluster.freePortBase(3);
            for (int i = 0; i < 3; i++) {
                nodes.add("node-" + (i + 1), "127.0.0.1", ports + 10 * i, command -> command);
            }
            nodes.form(Operator.LIMIT_MS);
            Operator first = new Operator(nodes, nodes.member("node-1"));
            first.out("cluster set lease 7");
            first.with("deploy", "name: app\nvms: [{name: idle, memory: 32MiB, restart: always}]\n")
                    .ok();
            first.awaitFailoverReady("idle");
            first.out("sleep idle");
            LocalCluster.Member old = nodes.member(first.of("idle", "host"));
            Operator user = new Operator(nodes, nodes.member(old.name().equals("node-1") ? "node-2" : "node-1"));

            LocalCluster.killHost(old);
            user.await("/vms/idle", "state", "running");
            nodes.start(old);

            nodes.awaitState(old, "member", Operator.LIMIT_MS);
            new Operator(nodes, old).out("wake idle");
            assertEquals("2", user.of("idle", "epoch"));
            eventually("the old host has given up its copy", () -> Files.notExists(old.vmDirectory("idle")));
        }
    }
}
