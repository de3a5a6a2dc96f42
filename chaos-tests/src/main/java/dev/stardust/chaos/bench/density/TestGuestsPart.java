package dev.stardust.chaos.bench.density;

import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.Report;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/** Runs many idle test guests on Stardust's own VMM, and checks that each of them still prints heartbeats. */
final class TestGuestsPart {
    private static final int BATCH = 250;

    private static final String DEPLOYMENT =
            """
            name: %1$s
            vms:
              - name: %1$s
                count: %2$d
                hypervisor: kvm
                memory: 32MiB
                args: rate_mibs=0 hb_ms=10000 tick_us=1000000 check_s=1000000
            """;

    private TestGuestsPart() {}

    static void measure(DensityNode node, int guests, Report report) throws IOException {
        report.add("## Idle test guests of 32 MiB");
        if (!GuestRunner.kvm().usable()) {
            report.add("Not measured, because this host has no usable KVM: "
                    + GuestRunner.kvm().why());
            return;
        }
        Footprint before = Footprint.of(node.processes());
        long startNs = System.nanoTime();
        for (int started = 0; started < guests; started += BATCH) {
            int count = Math.min(BATCH, guests - started);
            Path file = Files.writeString(node.file("guests.yaml"), DEPLOYMENT.formatted("from" + started, count));
            node.run("deploy", file.toString());
            System.out.println((started + count) + " guests started");
        }
        long startS = TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - startNs);
        Map<String, Long> seen =
                node.run("ps", "-q").lines().collect(Collectors.toMap(vm -> vm, vm -> lastHeartbeat(node, vm)));
        seen.forEach((vm, last) -> LocalCluster.await(
                vm + " prints two more heartbeats", DensityNode.TIMEOUT_MS, () -> lastHeartbeat(node, vm) >= last + 2));
        Footprint after = Footprint.of(node.processes());
        node.requireRunning(guests);
        report.add(Footprint.table().row(after.row("Stardust", before, guests)));
        report.add("The guests started in " + startS
                + " s. Each then printed two more heartbeats without an error. The host's available memory dropped by "
                + Math.round(after.hostMibEach(before, 1)) + " MiB.");
    }

    private static long lastHeartbeat(DensityNode node, String vm) {
        GuestLog log = GuestLog.read(node.member().serialLog(vm));
        if (!log.complaints().isEmpty()) {
            throw new ToolException(ToolException.INTERNAL, vm + " reported " + log.complaints());
        }
        return log.last().map(GuestLog.Heartbeat::n).orElse(0L);
    }
}
