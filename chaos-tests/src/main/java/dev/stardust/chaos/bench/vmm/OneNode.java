package dev.stardust.chaos.bench.vmm;

import dev.stardust.chaos.Teardown;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Starts a single-node cluster on this machine. */
final class OneNode {
    private static final int START_TIMEOUT_MS = 180_000;

    private OneNode() {}

    /** Starts the cluster in a new directory, and registers it with the teardown. */
    static LocalCluster start(Path directory, Teardown teardown) throws IOException {
        LocalCluster cluster = teardown.add(new LocalCluster(Files.createDirectories(directory)));
        cluster.add(1, LocalCluster.freePortBase(1));
        cluster.form(START_TIMEOUT_MS);
        return cluster;
    }
}
