package dev.stardust.chaos.bench;

import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.soak.Version;
import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Measures two expensive cases of cloning: from a large snapshot whose memory the host must load lazily, and 100 clones
 * at once.
 */
record LargeCloneBench(LocalCluster cluster, Consumer<String> type) {
    private static final int LIMIT_MS = 300_000;

    ReportTable measure(int rounds) throws IOException {
        Timings took = new Timings();
        Path bases = cluster.members().get(0).data().resolve("bases");
        start("large", "2GiB", "fill_mib=1800 hb_ms=100");
        List.of("snapshot create large", "rm --force large").forEach(type);
        for (int round = 0; round <= rounds; round++) {
            took.time("until all its memory is loaded", () -> {
                took.time("`clone` of a snapshot with 1,800 MiB in use: until the guest's first heartbeat", () -> {
                    type.accept("clone large-1 --name next");
                    awaitHeartbeat("next");
                });
                LocalCluster.await("the clone's memory is fully loaded", LIMIT_MS, () -> Stream.of(
                                bases.toFile().list())
                        .filter(LazyFile::is)
                        .allMatch(name -> Files.exists(bases.resolve(name.replace(LazyFile.END, "")))));
            });
            type.accept("rm --force next");
            for (String file : bases.toFile().list()) {
                Files.delete(bases.resolve(file));
            }
        }
        if (GuestRunner.kvm().usable()) {
            start("small", "32MiB", "fill_mib=8 ws_mib=4 rate_mibs=0 check_s=1000000 tick_us=1000000");
            String all =
                    IntStream.rangeClosed(1, 100).mapToObj(n -> " many-" + n).collect(Collectors.joining());
            for (int round = 0; round <= rounds; round++) {
                took.time(
                        "`clone --count 100` of a running, idle VM with 32 MiB; goal 3,000",
                        () -> type.accept("clone small --name many --count 100"));
                type.accept("rm --force" + all);
            }
        }
        ReportTable table =
                new ReportTable("test guest on " + (GuestRunner.kvm().usable() ? "KVM" : "QEMU"), "ms");
        took.names().forEach(what -> table.row(what, took.cell(what)));
        return table;
    }

    private void start(String vm, String memory, String words) {
        Version.today()
                .run(
                        cluster.members().get(0),
                        cluster.tokenFile(),
                        "run",
                        "--name",
                        vm,
                        "--memory",
                        memory,
                        "--args",
                        words);
        awaitHeartbeat(vm);
    }

    private void awaitHeartbeat(String vm) {
        LocalCluster.await(vm + " prints a heartbeat", LIMIT_MS, () -> GuestLog.read(
                        cluster.members().get(0).serialLog(vm))
                .last()
                .isPresent());
    }
}
