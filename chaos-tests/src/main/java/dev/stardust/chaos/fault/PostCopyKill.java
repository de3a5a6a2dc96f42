package dev.stardust.chaos.fault;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.check.GuestWatch;
import dev.stardust.chaos.check.RunningVcpu;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Kills the source, the target or the leader while a guest fetches its memory after a post-copy migration, and restarts
 * it. The guest must continue unharmed, unless the workers of the source or the target were killed. The VM must then
 * fail on the target. It must never run on the source again.
 */
public final class PostCopyKill {
    /** A kill this soon after the commit comes before the last page. */
    public static final int MAX_DELAY_MS = 3_000;

    /** The guest rewrites 32 MiB, which take 16 s at the bandwidth limit. */
    private static final String GUEST = "fill_mib=4 ws_mib=32 rate_mibs=60 random_pct=100 disk_kibs=64 hb_ms=250";

    private static final int MIB_PER_SECOND = 2;
    private static final int MEMORY_MIB = 64;
    private static final int TIMEOUT_MS = 120_000;

    /** The guest checks all its memory within this many heartbeats. */
    private static final int HEARTBEATS = 12;

    private final TestCluster cluster;

    /** Takes a healthy three-node cluster. */
    public PostCopyKill(TestCluster cluster) {
        this.cluster = cluster;
    }

    /** Runs one trial. The plan's delay counts from the commit. */
    public KillResult run(KillPlan plan) throws IOException, InterruptedException {
        Member leader = cluster.leader();
        List<Member> others = new ArrayList<>(cluster.members());
        others.remove(leader);
        Member source = others.get(0);
        Member target = others.get(1);
        Member victim =
                switch (plan.victim()) {
                    case SOURCE -> source;
                    case TARGET -> target;
                    case LEADER -> leader;
                };
        Member witness = plan.victim() == Victim.LEADER ? source : leader;
        cluster.run(plan.vm(), source, MEMORY_MIB, GUEST);
        try (GuestWatch watch = new GuestWatch(cluster.nodes(), plan.vm())) {
            LocalCluster.await(
                    "the guest has written its memory", TIMEOUT_MS, () -> watch.lastHeartbeat() > HEARTBEATS);
            cluster.nodes()
                    .client(witness)
                    .post(
                            "/vms/" + plan.vm() + "/migrate",
                            Map.of("to", target.name(), "postCopy", true, "mibPerSecond", MIB_PER_SECOND));
            LocalCluster.await("the guest has resumed on the target", TIMEOUT_MS, () -> cluster.vm(witness, plan.vm())
                    .path("operation")
                    .asText()
                    .startsWith("loading its memory"));
            Thread.sleep(plan.delayMs());
            if (plan.extent() == KillScope.HOST) {
                LocalCluster.killHost(victim);
            } else {
                LocalCluster.killNode(victim);
            }
            cluster.nodes().start(victim);
            return check(plan, source, target, watch);
        } catch (RuntimeException e) {
            return new KillResult(plan, "unknown", 0, List.of(Causes.text(e)));
        }
    }

    private KillResult check(KillPlan plan, Member source, Member target, GuestWatch watch) {
        long startNs = System.nanoTime();
        boolean lost = plan.extent() == KillScope.HOST && plan.victim() != Victim.LEADER;
        String expected = (lost ? "failed" : "running") + " on " + target.name();
        LocalCluster.await(
                "all nodes report the VM as " + expected + ", and the source has no copy", TIMEOUT_MS, () -> {
                    for (Member node : cluster.members()) {
                        JsonNode vm = cluster.vm(node, plan.vm());
                        if (vm.hasNonNull("operation")
                                || !expected.equals(vm.path("state").asText() + " on "
                                        + vm.path("host").asText())) {
                            throw new IllegalStateException(vm.toString());
                        }
                    }
                    return Files.notExists(source.vmDirectory(plan.vm()));
                });
        long settledMs = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNs);
        long beat = watch.lastHeartbeat();
        LocalCluster.await(
                lost ? "no vCPU is left" : "the guest continues",
                TIMEOUT_MS,
                () -> lost
                        ? RunningVcpu.of(cluster.nodes(), plan.vm()).isEmpty()
                        : watch.lastHeartbeat() > beat + HEARTBEATS);
        watch.finish();
        String reason = cluster.vm(target, plan.vm()).path("reason").asText();
        cluster.api().delete("/vms/" + plan.vm() + "?force=true");
        return new KillResult(plan, expected + (reason.isEmpty() ? "" : " (" + reason + ")"), settledMs, watch.wrong());
    }
}
