package dev.stardust.chaos.bench.disks;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.bench.cluster.ThreeNodes;
import dev.stardust.chaos.report.Report;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

/** Measures whether a start and a failover take longer with more data. Both are timed until the first flush returns. */
final class StartPart {
    private static final List<Integer> SIZES_MIB = List.of(100, 4096);
    private static final String VM = "sized";

    private StartPart() {}

    static void measure(DatabaseCluster cluster, DisksCommand.Size size, Report report) throws IOException {
        report.add("## Start and failover, until the first flush returns");
        Measurements figures = new Measurements();
        for (int mib : SIZES_MIB) {
            cluster.runMovableContainer(VM);
            cluster.loadOf(VM).write(mib);
            for (int round = 0; round <= size.rounds(); round++) {
                cluster.run("stop " + VM);
                long beganNs = System.nanoTime();
                cluster.run("start " + VM);
                figures.add("start, s", mib + " MiB", secondsUntilFlush(cluster, beganNs));
            }
            for (int round = 0; round <= size.rounds(); round++) {
                figures.add("failover, s", mib + " MiB", failOver(cluster));
            }
            cluster.remove(VM);
        }
        report.add(figures.table());
    }

    private static double failOver(DatabaseCluster cluster) throws IOException {
        cluster.awaitHealthy(VM);
        ThreeNodes.awaitProtected(cluster.nodes(), VM);
        Member victim = cluster.hostOf(VM);
        long beganNs = System.nanoTime();
        LocalCluster.killHost(victim);
        LocalCluster.await(
                VM + " runs on another host", DatabaseCluster.TIMEOUT_MS, () -> runsElsewhere(cluster, victim));
        double seconds = secondsUntilFlush(cluster, beganNs);
        cluster.revive(victim);
        LocalCluster.await(
                victim.name() + " has given up " + VM,
                DatabaseCluster.TIMEOUT_MS,
                () -> Files.notExists(victim.vmDirectory(VM)));
        return seconds;
    }

    private static boolean runsElsewhere(DatabaseCluster cluster, Member victim) {
        try {
            JsonNode vm = cluster.get("/vms/" + VM);
            return vm.path("ready").asBoolean() && !vm.path("host").asText().equals(victim.name());
        } catch (CliException noLeaderYet) {
            return false;
        }
    }

    private static double secondsUntilFlush(DatabaseCluster cluster, long beganNs) {
        cluster.loadOf(VM).write(1);
        return (System.nanoTime() - beganNs) / 1e9;
    }
}
