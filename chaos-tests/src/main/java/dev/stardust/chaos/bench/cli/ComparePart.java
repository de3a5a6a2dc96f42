package dev.stardust.chaos.bench.cli;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.Podman;
import dev.stardust.chaos.bench.ResidentCli;
import dev.stardust.chaos.bench.SnapshotBench;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.linux.ContainerArchive;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.ProcessTable;
import dev.stardust.ops.resource.Snapshots;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Compares everyday commands with an older version and with podman. An instance times one of these programs.
 *
 * @param cluster the program's node, or null for podman
 */
record ComparePart(List<String> program, LocalCluster cluster, Timings took) {
    private static final int LIMIT_S = 900;
    private static final int IN_A_ROW = 10;
    private static final String IDLE_GUEST = "fill_mib=8 ws_mib=4 rate_mibs=0 check_s=1000000 tick_us=1000000";
    /** Lets background work finish, such as the start of a spare guest. */
    private static final long SETTLE_NS = TimeUnit.SECONDS.toNanos(2);

    static void measure(Version olderVersion, int rounds, Teardown teardown, Report report) throws IOException {
        Path directory = Files.createTempDirectory("stardust-cli-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        ComparePart today = stardust(Version.today(), directory.resolve("a"), teardown);
        ComparePart older = stardust(olderVersion, directory.resolve("b"), teardown);
        List<ComparePart> order = new ArrayList<>(List.of(today, older));
        Timings podman = new Timings();
        if (External.present("podman")) {
            order.add(podman(directory, teardown));
            podman = order.get(2).took();
        } else {
            report.add("podman was not measured: install the packages podman and runc.");
        }
        for (int round = 0; round <= rounds; round++) {
            order.forEach(ComparePart::round);
            Collections.rotate(order, 1);
        }
        report.add(table(today.took(), older.took(), podman));
        if (!GuestRunner.kvm().usable()) {
            report.add("Test guests were not measured, because KVM is unavailable or disabled.");
        }
    }

    private static ReportTable table(Timings today, Timings older, Timings podman) {
        ReportTable table = new ReportTable("medians, ms", "this version", "older", "its spread", "ratio", "podman");
        for (String what : today.names()) {
            table.row(
                    what,
                    today.cell(what),
                    older.cell(what),
                    older.spread(what),
                    Timings.ratio(today.medianMs(what), older.medianMs(what)),
                    podman.cell(what));
        }
        return table;
    }

    private static ComparePart stardust(Version version, Path directory, Teardown teardown) throws IOException {
        if (!Files.exists(version.home().resolve("ops/target/archives/cli.jsa"))) {
            throw new ToolException(
                    ToolException.REFUSED,
                    version.home()
                            + " has no class archive, which would distort the comparison: build it again on an idle machine");
        }
        LocalCluster cluster = teardown.add(new LocalCluster(Files.createDirectory(directory)));
        LocalCluster.Member node = cluster.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), version::node);
        cluster.form(LIMIT_S * 1000);
        ComparePart bench =
                new ComparePart(ResidentCli.command(version, cluster, directory.getParent()), cluster, new Timings());
        bench.run("image build busybox");
        bench.run("run -d --name idle busybox sleep 1000000");
        if (GuestRunner.kvm().usable()) {
            SnapshotBench.job(
                    cluster,
                    "/vms",
                    Map.of("name", "model", "hypervisor", "kvm", "memory", "32MiB", "args", IDLE_GUEST));
            LocalCluster.await(
                    "the test guest has filled its memory",
                    LIMIT_S * 1000,
                    () -> GuestLog.read(node.serialLog("model")).last().isPresent());
            bench.run("snapshot create model");
            bench.run("rm --force model");
        }
        return bench;
    }

    private static ComparePart podman(Path directory, Teardown teardown) throws IOException {
        ComparePart bench = new ComparePart(Podman.command(directory, teardown), null, new Timings());
        Path image = directory.resolve("box.tar");
        ContainerArchive.write(image, "{\"Env\": [\"PATH=/bin\"]}");
        bench.run("load -i " + image);
        bench.run("tag " + bench.run("images -q").strip() + " busybox");
        bench.run("run -d --name idle busybox sleep 1000000");
        return bench;
    }

    private void round() {
        for (String command : List.of("ps", "inspect idle", "--help", "exec idle true", "run --rm busybox true")) {
            long startNs = System.nanoTime();
            for (int i = 0; i < IN_A_ROW; i++) {
                run(command);
            }
            took.add("`" + command + "`, mean of ten in a row", (System.nanoTime() - startNs) / 1e6 / IN_A_ROW);
        }
        if (cluster == null) {
            return;
        }
        LockSupport.parkNanos(SETTLE_NS);
        took.time("`run --rm busybox true` after a pause", () -> run("run --rm busybox true"));
        LockSupport.parkNanos(SETTLE_NS);
        took.time("`clone`, then `exec`", () -> {
            run("clone idle --name copy");
            run("exec copy true");
        });
        ProcessTable.inDirectory("qemu-system", cluster.members().get(0).vmDirectory("copy"))
                .forEach(qemu -> took.add("CPU time of that clone's QEMU", (double) ProcessTable.cpuMs(qemu)));
        run("rm --force copy");
        if (GuestRunner.kvm().usable()) {
            LockSupport.parkNanos(SETTLE_NS);
            for (int i = 0; i < IN_A_ROW; i++) {
                cloneTestGuests("a test guest from saved memory, API", 1);
            }
            cloneTestGuests("100 clones of it, API", 100);
            LockSupport.parkNanos(SETTLE_NS);
        }
    }

    private void cloneTestGuests(String label, int count) {
        List<String> names =
                IntStream.range(0, count).mapToObj(n -> "small-" + n).toList();
        took.time(
                label,
                () -> SnapshotBench.job(cluster, Snapshots.CLONE.path(), Map.of("of", "model-1", "names", names)));
        // Through the API, so that the pauses between the measurements do not depend on the CLI.
        names.forEach(name -> cluster.client(cluster.members().get(0)).delete("/vms/" + name + "?force=true"));
    }

    private String run(String command) {
        return External.run(
                LIMIT_S,
                Stream.concat(program.stream(), Stream.of(command.split(" "))).toList());
    }
}
