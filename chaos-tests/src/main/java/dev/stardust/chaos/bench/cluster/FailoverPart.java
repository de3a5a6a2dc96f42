package dev.stardust.chaos.bench.cluster;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;

/** Measures the time from the loss of a host until its test guest runs on another host, with the shortest lease. */
public final class FailoverPart {
    private static final int LEASE_S = 7;
    private static final String VM = "guest";

    private final LocalCluster cluster;
    private final InProcessCli cli;
    private final SplittableRandom random = new SplittableRandom();

    private FailoverPart(LocalCluster cluster) {
        this.cluster = cluster;
        cli = new InProcessCli(cluster, cluster.members().get(0));
    }

    public static void measure(int rounds, Report report) throws IOException, InterruptedException {
        try (Teardown teardown = new Teardown()) {
            new FailoverPart(ThreeNodes.start(teardown)).run(rounds, report);
        }
    }

    private void run(int rounds, Report report) throws IOException, InterruptedException {
        cli.run("cluster", "set", "lease", Integer.toString(LEASE_S));
        Map<String, String> guest =
                Map.of("name", VM, "memory", "16MiB", "restart", "always", "args", "rate_mibs=0 disk_read=0 hb_ms=20");
        Jobs.await(api(), api().post("/vms", guest), VM, job -> {});
        report.add("Three nodes run on this machine with a lease of " + LEASE_S + " s. Each round kills the node and"
                + " the workers of a test guest's host at a random time, and waits for the guest's first heartbeat on"
                + " another host. The guest runs on "
                + api().get("/vms/" + VM).path("hypervisor").asText() + ".");
        ReportTable table = new ReportTable("round", "killed host", "failover, s");
        List<Double> tookS = new ArrayList<>();
        for (int round = 0; round < rounds; round++) {
            // The leader's host fails as often as any other.
            boolean leader = round % cluster.members().size() == 0;
            Member victim = moveGuest(leader);
            TimeUnit.MILLISECONDS.sleep(random.nextLong(TimeUnit.SECONDS.toMillis(LEASE_S)));
            String role = victim.equals(leader()) ? "leader" : "follower";
            tookS.add(killAndAwaitGuest(victim));
            table.row(Integer.toString(round + 1), role, String.format(Locale.ROOT, "%.2f", tookS.get(round)));
            cluster.start(victim);
            cluster.awaitState(victim, "member", ThreeNodes.TIMEOUT_MS);
            LocalCluster.await(
                    victim.name() + " has removed its copy of the guest",
                    ThreeNodes.TIMEOUT_MS,
                    () -> !Files.exists(victim.vmDirectory(VM)));
        }
        Summary summary = Summary.of(tookS);
        report.add(table)
                .add(String.format(
                        Locale.ROOT,
                        "The median failover takes %.2f s, and the longest %.2f s.",
                        summary.median(),
                        summary.worst()));
    }

    /** Returns the guest's host, once that is the leader's host or another one as requested. */
    private Member moveGuest(boolean toLeader) {
        ThreeNodes.awaitProtected(cluster, VM);
        Member leader = leader();
        if (host().equals(leader) != toLeader) {
            Member target = toLeader ? leader : othersThan(leader).get(0);
            cli.run("migrate", VM, "--to", target.name());
            ThreeNodes.awaitProtected(cluster, VM);
        }
        Member host = host();
        LocalCluster.await(
                "only " + host.name() + " has a serial log of the guest",
                ThreeNodes.TIMEOUT_MS,
                () -> othersThan(host).stream().noneMatch(other -> Files.exists(other.serialLog(VM))));
        return host;
    }

    private double killAndAwaitGuest(Member victim) {
        long beganNs = System.nanoTime();
        LocalCluster.killHost(victim);
        LocalCluster.await(
                "the guest prints a heartbeat on another host", ThreeNodes.TIMEOUT_MS, () -> othersThan(victim).stream()
                        .anyMatch(other ->
                                GuestLog.read(other.serialLog(VM)).last().isPresent()));
        return (System.nanoTime() - beganNs) / 1e9;
    }

    private List<Member> othersThan(Member member) {
        return cluster.members().stream().filter(any -> !any.equals(member)).toList();
    }

    private Member host() {
        return cluster.member(api().get("/vms/" + VM).path("host").asText());
    }

    private Member leader() {
        return cluster.member(api().get("/cluster").path("leader").asText());
    }

    private ApiClient api() {
        return cluster.client(cluster.members().get(0));
    }
}
