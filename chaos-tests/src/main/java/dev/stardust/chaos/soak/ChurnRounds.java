package dev.stardust.chaos.soak;

import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.disks.DatabaseCluster;
import dev.stardust.chaos.bench.disks.DatabaseImage;
import dev.stardust.chaos.s3.S3Server;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** The load of {@code soak churn}. Each round uses new names, so that anything that is kept for a name adds up. */
final class ChurnRounds {
    private static final int KEPT_ROUNDS = 2;
    private static final String WRITE = "dd if=/dev/urandom of=/data/file bs=1M count=8 conv=fsync,notrunc";
    private static final String COMPOSE =
            """
            services:
              %1$s:
                image: %2$s
                command: [sleep, infinity]
                environment: {REVISION: "%3$d"}
                network_mode: none
                mem_limit: 128m
                restart: always
                stop_grace_period: 1s
                volumes: ["data:/data"]
            volumes:
              data: {name: %1$s}
            """;

    private final DatabaseCluster cluster;
    private final String backups;
    private final Deque<String> deployed = new ArrayDeque<>();
    private int count;

    ChurnRounds(DatabaseCluster cluster, S3Server bucket) throws IOException {
        this.cluster = cluster;
        backups = bucket.url("churn");
        for (Member node : cluster.nodes().members()) {
            S3Server.authorize(node.data());
        }
        for (String setting : List.of("collect-after 10", "dedup-after 5", "scrub-after 60", "rebalance off")) {
            cluster.run("cluster set " + setting);
        }
    }

    /**
     * Fills the bounded histories, which the rounds would take hours to fill: each node's events, the transaction
     * results, and the Raft log, whose first snapshot comes after as many entries. Until they are full, their growth looks like a leak.
     */
    void fillHistories() {
        List<Member> nodes = cluster.nodes().members();
        int changes = Math.max(EventLog.KEPT, KvState.RESULT_WINDOW / nodes.size() + 1);
        CompletableFuture.allOf(nodes.stream()
                        .map(node -> CompletableFuture.runAsync(
                                () -> relabel(node, changes),
                                Background.shared().executor("relabel")))
                        .toArray(CompletableFuture[]::new))
                .join();
    }

    private void relabel(Member node, int times) {
        ApiClient api = cluster.nodes().client(node);
        for (int i = 0; i < times; i++) {
            api.post("/nodes/" + node.name() + "/labels", Map.of("labels", Map.of("change", Integer.toString(i))));
        }
    }

    int count() {
        return count;
    }

    void run(int rounds) throws IOException {
        for (int i = 0; i < rounds; i++) {
            runRound("app" + ++count);
            if (deployed.size() > KEPT_ROUNDS) {
                remove(deployed.remove());
            }
        }
    }

    void removeAll() {
        while (!deployed.isEmpty()) {
            remove(deployed.remove());
        }
    }

    private void runRound(String name) throws IOException {
        deploy(name, 1);
        deployed.add(name);
        String vm = name + "-" + name;
        cluster.run("exec " + vm + " " + WRITE);
        cluster.run("volume snapshot --name first " + name);
        cluster.run("volume clone " + name + "@first " + name + "-copy");
        cluster.run("exec " + vm + " " + WRITE);
        String checksum = "exec " + vm + " sha256sum /data/file";
        String written = cluster.run(checksum);

        deploy(name, 2);
        cluster.run("snapshot create --name " + name + "-saved " + vm);
        cluster.awaitHealthy(name);
        cluster.run("migrate " + vm + " --restart --to " + otherHost(vm));
        ToolException.require(cluster.run(checksum).equals(written), "the file of " + vm + " has changed");

        cluster.run("cluster backup --to " + backups);
        cluster.run("cluster backups rm --keep-last " + KEPT_ROUNDS + " " + backups);
        cluster.run("run --rm --runtime container --net none " + DatabaseImage.NAME + " true");
    }

    private void deploy(String name, int revision) throws IOException {
        Path file = Files.writeString(
                cluster.nodes().directory().resolve("compose.yaml"),
                COMPOSE.formatted(name, DatabaseImage.NAME, revision));
        cluster.run("deploy --runtime container --name " + name, file.toString());
    }

    private String otherHost(String vm) {
        List<Member> nodes = cluster.nodes().members();
        return nodes.get((nodes.indexOf(cluster.hostOf(vm)) + 1) % nodes.size()).name();
    }

    private void remove(String name) {
        cluster.run("deployment rm --force " + name);
        cluster.run("snapshot rm " + name + "-saved");
        cluster.run("volume rm " + name + "-copy " + name + "@first " + name);
    }
}
