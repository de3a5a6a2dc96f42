package dev.stardust.chaos.fault;

import static dev.stardust.chaos.ToolException.require;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.time.Duration;

/**
 * Injects a full or a slow disk on one host. That host's VMs may stay or fail over, but the cluster must keep working.
 */
final class DiskFaults {
    private static final Duration SLOW = Duration.ofMillis(200);

    /** Longer than a lease. */
    private static final Duration STALLED = Duration.ofSeconds(15);

    private DiskFaults() {}

    /**
     * Fills the disk completely. Other hosts must store the chunks that belong on this one, and it must serve them
     * again once it has free space.
     */
    static String full(ChaosCluster stage, Member host) throws IOException, InterruptedException {
        for (String vm : stage.vmsOn(host)) {
            SmallDisks.reserve(host.serialLog(vm)); // The heartbeat monitor needs the log to keep growing.
        }
        SmallDisks.fill(host);
        String became = stage.untilMoved(host, ChaosCluster.FAULT_DURATION_S, second -> SmallDisks.fill(host))
                .orElse("VMs stayed on the host");
        Member other = stage.otherThan(host);
        LocalCluster.await("the cluster reports " + host.name() + " as full or dead", ChaosCluster.LIMIT_MS, () -> {
            JsonNode cluster = stage.nodes().client(other).get("/cluster");
            return cluster.path("full").path(0).asText().equals(host.name())
                    || cluster.path("alive").asInt() < cluster.path("hosts").asInt();
        });
        ReadProbe probe = stage.probe(other);
        probe.requireReadOn(other);
        require(
                !LocalCluster.nodeProcesses(host).isEmpty(),
                "the node process of " + host.name() + " exited when its disk was full");
        SmallDisks.freeSpace(host);
        stage.awaitHealthy();
        // A node checks its free space once per second.
        LocalCluster.await(
                "the cluster reports that " + host.name() + " has free space",
                ChaosCluster.LIMIT_MS,
                () -> stage.nodes().members().stream().allMatch(asked -> stage.nodes()
                        .client(asked)
                        .get("/cluster")
                        .path("full")
                        .isEmpty()));
        probe.requireReadOn(host);
        probe.remove();
        return became;
    }

    /**
     * First delays every sync of the node, which must still store chunks and start a guest. Then stalls every sync,
     * which must not affect guests on other hosts.
     */
    static String slow(ChaosCluster stage, Member host) throws IOException, InterruptedException {
        Shim shim = stage.shims().get(host);
        long before = shim.delayedSyncs();
        shim.delaySyncs(SLOW);
        ReadProbe probe = stage.probe(stage.otherThan(host));
        probe.requireReadOn(host);
        probe.remove();
        require(shim.delayedSyncs() > before, host.name() + " stored chunks and started a VM without syncing its disk");
        UnaffectedVms others = UnaffectedVms.onOtherHosts(stage, host);
        shim.delaySyncs(STALLED);
        String became = stage.untilMoved(host, ChaosCluster.FAULT_DURATION_S, second -> others.checkNotRestarted())
                .orElse("VMs stayed on the host");
        others.requireRunning();
        shim.delaySyncs(Duration.ZERO);
        return became + "; " + (shim.delayedSyncs() - before) + " disk syncs were delayed";
    }
}
