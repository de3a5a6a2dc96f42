package dev.stardust.chaos.bench;

import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.cli.demo.ProcessTable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;

/** Measures what the default headroom for hotplug costs a guest that never uses it. */
final class HeadroomBench {
    private static final String VM = "idle";

    /** Lets the guest load its remaining drivers, and the node save a cached boot. */
    private static final long SETTLE_NS = TimeUnit.SECONDS.toNanos(1);

    private final InProcessCli cli;
    private final String limits;
    private final Timings values = new Timings();

    private HeadroomBench(InProcessCli cli, String limits) {
        this.cli = cli;
        this.limits = limits;
    }

    /** @param older a node of a version without hotplug, or null */
    static void measure(InProcessCli today, InProcessCli older, int rounds, Report report) throws IOException {
        HeadroomBench standard = new HeadroomBench(today, "");
        HeadroomBench none = new HeadroomBench(today, " --max-cpus=1 --max-memory=256MiB");
        HeadroomBench old = older == null ? null : new HeadroomBench(older, "");
        List<HeadroomBench> order =
                new ArrayList<>(old == null ? List.of(standard, none) : List.of(standard, none, old));
        for (int round = 0; round <= rounds; round++) {
            for (HeadroomBench side : order) {
                side.start("cached boot", "");
                side.start("cold boot", " --args=stardust.cold");
            }
            Collections.rotate(order, 1);
        }
        ReportTable table = new ReportTable(
                "medians", "default headroom", "its spread", "no headroom", "ratio", "older version", "ratio");
        Timings own = standard.values;
        for (String what : own.names()) {
            table.row(
                    what,
                    own.cell(what),
                    own.spread(what),
                    none.values.cell(what),
                    Timings.ratio(own.medianMs(what), none.values.medianMs(what)),
                    old == null ? "" : old.values.cell(what),
                    old == null ? "" : Timings.ratio(own.medianMs(what), old.values.medianMs(what)));
        }
        report.add(table)
                .add("The emulated guest has 1 vCPU and 256 MiB. Headroom may cost at most 5%."
                        + (old == null ? " To compare with an older version, add `--from DIRECTORY`." : ""));
    }

    private void start(String kind, String options) throws IOException {
        values.time(kind + ": `run`, then `exec`, ms", () -> {
            cli.run(("run -d --name " + VM + " --memory=256MiB --hypervisor=qemu" + limits + options
                            + " busybox sleep 1000000")
                    .split(" ", -1));
            cli.run("exec", VM, "true");
        });
        int qemu = ProcessTable.inDirectory("qemu-system", cli.node().vmDirectory(VM))
                .get(0);
        values.add(kind + ": QEMU's CPU time, ms", (double) ProcessTable.cpuMs(qemu));
        LockSupport.parkNanos(SETTLE_NS);
        values.add(
                kind + ": QEMU's resident memory, KiB",
                kib(Files.readString(Path.of("/proc/" + qemu + "/status")), "VmRSS"));
        values.add(
                kind + ": MemAvailable in the guest, KiB",
                kib(cli.run("exec", VM, "cat", "/proc/meminfo"), "MemAvailable"));
        cli.run("rm", "--force", VM);
    }

    private static double kib(String text, String field) {
        return Double.parseDouble(Pattern.compile(field + ":\\s+(\\d+)")
                .matcher(text)
                .results()
                .findFirst()
                .orElseThrow()
                .group(1));
    }
}
