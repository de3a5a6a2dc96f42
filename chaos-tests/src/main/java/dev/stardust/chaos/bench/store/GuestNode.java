package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** A cluster of one node that runs Linux guests for a benchmark. */
record GuestNode(LocalCluster cluster, LocalCluster.Member member) {
    static final int TIMEOUT_MS = 300_000;

    static GuestNode start(Path dir, Teardown teardown) throws IOException {
        return create(dir, teardown).start();
    }

    GuestNode start() throws IOException {
        cluster.form(TIMEOUT_MS);
        return this;
    }

    /** Returns a node that is not started yet. */
    static GuestNode create(Path dir, Teardown teardown) throws IOException {
        return create(dir, teardown, Version.today());
    }

    static GuestNode create(Path dir, Teardown teardown, Version version) throws IOException {
        // Stopped VMs keep their memory reservations.
        LocalCluster cluster = teardown.add(new LocalCluster(dir, List.of("--memory-mib", "1000000")));
        return new GuestNode(cluster, cluster.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), version::node));
    }

    /** Runs a command whose arguments contain no spaces. */
    String cli(String line) {
        return new InProcessCli(cluster, member).run(line.split(" "));
    }

    String shell(String vm, String script) {
        return new InProcessCli(cluster, member).run("exec", vm, "sh", "-ec", script);
    }

    /** Returns a field of the host in {@code stardust df}. */
    long usage(String field) {
        return cluster.client(member).get("/usage").at("/hosts/0/" + field).asLong();
    }

    /** Returns the space of directories of the node, as {@code du} reports it. */
    long bytes(String... directories) throws IOException {
        long bytes = 0;
        for (String directory : directories) {
            bytes += DiskUse.bytes(member.data().resolve(directory));
        }
        return bytes;
    }

    void awaitWritableBelow(long bytes) {
        LocalCluster.await("the writes are deduplicated", TIMEOUT_MS, () -> usage("writableBytes") < bytes);
    }
}
