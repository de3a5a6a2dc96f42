package dev.stardust.chaos.bench.cluster;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Teardown;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Starts a cluster of three real nodes with default settings on loopback. */
public final class ThreeNodes {
    static final int TIMEOUT_MS = 180_000;
    private static final int NODES = 3;

    private ThreeNodes() {}

    public static LocalCluster start(Teardown teardown) throws IOException {
        LocalCluster cluster = prepare(teardown);
        cluster.form(TIMEOUT_MS);
        return cluster;
    }

    public static LocalCluster startWithTls(Teardown teardown) throws IOException {
        LocalCluster cluster = prepare(teardown);
        cluster.formWithTls(TIMEOUT_MS);
        return cluster;
    }

    private static LocalCluster prepare(Teardown teardown) throws IOException {
        Path directory = Files.createTempDirectory("stardust-cluster-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        LocalCluster cluster = teardown.add(new LocalCluster(directory, List.of()));
        int portBase = LocalCluster.freePortBase(NODES);
        for (int n = 1; n <= NODES; n++) {
            cluster.add(n, portBase);
        }
        return cluster;
    }

    /** Waits until the VM runs and its host is fenced, so that the loss of the host would cause a failover. */
    public static void awaitProtected(LocalCluster cluster, String vm) {
        for (LocalCluster.Member asked : cluster.members()) {
            LocalCluster.await(asked.name() + " reports " + vm + " as protected by failover", TIMEOUT_MS, () -> {
                JsonNode explanation = cluster.client(asked).get("/vms/" + vm + "/explanation");
                return explanation.path("state").asText().equals("running")
                        && explanation.path("death").asText().startsWith("it restarts on another host");
            });
        }
    }
}
