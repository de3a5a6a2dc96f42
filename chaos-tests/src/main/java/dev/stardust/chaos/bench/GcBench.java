package dev.stardust.chaos.bench;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Measures how much memory {@code gc collect} returns from a JVM, and how much smaller a snapshot and a migration
 * become.
 */
final class GcBench {
    private static final int START_MS = 180_000;
    private static final int GARBAGE_MB = 300;
    private static final long MB = 1_000_000;

    private final LocalCluster cluster;
    private final Path directory;

    /** The bytes that a snapshot stores and that a migration sends. */
    private record Sizes(long snapshot, long migration) {}

    /** Starts a cluster of its own, because a migration needs two nodes. */
    GcBench(Teardown teardown) throws IOException {
        directory = Files.createTempDirectory("stardust-gc-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        cluster = teardown.add(new LocalCluster(directory));
        int ports = LocalCluster.freePortBase(2);
        for (int n = 0; n < 2; n++) {
            cluster.add("node-" + (n + 1), "127.0.0.1", ports + 10 * n, command -> command);
        }
        cluster.form(START_MS);
    }

    ReportTable measure() throws IOException {
        run("image build busybox"); // Imports the default kernel.
        run("image import --boot --name jvm " + GcGuest.withJvm(directory.resolve("root")));
        ReportTable table = new ReportTable(
                "JVM with " + GARBAGE_MB + " MB of garbage; goal: 200 MB less",
                "`gc collect`, ms",
                "host memory, MB",
                "snapshot, MB",
                "migration, MB");
        // The first VM caches its boot. Its snapshot also stores the kernel's pages, which then count for no other VM.
        boot("model", true);
        run("exec model sh -c :");
        run("snapshot create model");
        run("rm --force model");
        boot("cold", false);
        boot("cold-control", false);
        compare(table, "cold boot", "cold");
        boot("cached", true);
        boot("cached-control", true);
        compare(table, "cached boot", "cached");
        run("clone model-1 --name clone");
        run("clone model-1 --name clone-control");
        compare(table, "clone", "clone");
        return table;
    }

    private void boot(String vm, boolean cached) throws IOException {
        run("deploy "
                + Files.writeString(
                        directory.resolve("vm.yaml"),
                        "{name: %s, vms: [{name: %s, image: jvm, memory: 1GiB, command: [sleep, '100000'], fastBoot: {cachedBootState: %b}}]}"
                                .formatted(vm, vm, cached)));
    }

    /** The VM without a collection comes second, so deduplication can only reduce the difference. */
    private void compare(ReportTable table, String label, String vm) throws IOException {
        fill(vm);
        JsonNode collection = json("gc collect --timeout 2m " + vm).path("collection");
        Sizes collected = sizes(vm);
        fill(vm + "-control");
        Sizes control = sizes(vm + "-control");
        table.row(
                label,
                collection.path("tookMs").asText(),
                change(
                        collection.path("beforeBytes").asLong(),
                        collection.path("afterBytes").asLong()),
                change(control.snapshot(), collected.snapshot()),
                change(control.migration(), collected.migration()));
    }

    private void fill(String vm) {
        Version.today()
                .run(
                        cluster.members().get(0),
                        cluster.tokenFile(),
                        "exec",
                        vm,
                        "sh",
                        "-c",
                        GcGuest.startJvm("", GARBAGE_MB));
    }

    /** Also removes the VM. */
    private Sizes sizes(String vm) throws IOException {
        long snapshot = json("snapshot create " + vm).required("ownBytes").asLong();
        String host = cluster.client(cluster.members().get(0))
                .get("/vms/" + vm)
                .required("host")
                .asText();
        long migration = json("migrate " + vm + " --to " + (host.equals("node-1") ? "node-2" : "node-1"))
                .required("bytes")
                .asLong();
        run("rm --force " + vm);
        return new Sizes(snapshot, migration);
    }

    private static String change(long before, long after) {
        return before / MB + " to " + after / MB + " (" + Timings.ratio((double) after, (double) before) + ")";
    }

    private JsonNode json(String command) throws IOException {
        String output = run(command + " -o json");
        return new ObjectMapper().readTree(output.substring(output.indexOf('{'))); // Skips progress messages.
    }

    private String run(String command) {
        return Version.today().run(cluster.members().get(0), cluster.tokenFile(), command.split(" "));
    }
}
