package dev.stardust.chaos.fault;

import static dev.stardust.chaos.ToolException.require;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import java.io.IOException;
import java.time.Duration;

/** A host's disk that is full, or slow. Its VMs may stay or go meanwhile, but the cluster must work on. */
final class DiskFaults {
    private static final Duration SLOW = Duration.ofMillis(200);

    /** Longer than a lease. */
    private static final Duration STALLED = Duration.ofSeconds(15);

    private DiskFaults() {}

    /** Not a byte is free. Others must take the chunks that belong there, and with space it must serve them again. */
    static String full(Stage stage, Member host) throws IOException, InterruptedException {
        for (String vm : stage.vmsOn(host)) {
            SmallDisks.reserve(host.serialLog(vm)); // Or a guest that runs on could not be seen to.
        }
        SmallDisks.fill(host);
        String became = stage.untilMoved(host, Stage.OUTLAST_S, second -> SmallDisks.fill(host))
                .orElse("they stayed");
        Member other = stage.otherThan(host);
        LocalCluster.await(host.name() + " is known to be full, or dead", Stage.LIMIT_MS, () -> {
            JsonNode cluster = stage.nodes().client(other).get("/cluster");
            return cluster.path("full").path(0).asText().equals(host.name())
                    || cluster.path("alive").asInt() < cluster.path("hosts").asInt();
        });
        Probe probe = stage.probe(other);
        probe.requireReadOn(other);
        require(!LocalCluster.nodeProcesses(host).isEmpty(), host.name() + " has ended on its full disk");
        SmallDisks.makeRoom(host);
        stage.settle();
        // It looks at its disk once a second.
        LocalCluster.await(
                host.name() + " is known to have room", Stage.LIMIT_MS, () -> stage.nodes().members().stream()
                        .allMatch(asked -> stage.nodes()
                                .client(asked)
                                .get("/cluster")
                                .path("full")
                                .isEmpty()));
        probe.requireReadOn(host);
        probe.remove();
        return became;
    }

    /** Each sync of its node is late, and it must still take chunks and start a guest; then each stalls, which no other host's guest may feel. */
    static String slow(Stage stage, Member host) throws IOException, InterruptedException {
        Shim shim = stage.shims().get(host);
        long before = shim.delayedSyncs();
        shim.delaySyncs(SLOW);
        Probe probe = stage.probe(stage.otherThan(host));
        probe.requireReadOn(host);
        probe.remove();
        require(shim.delayedSyncs() > before, host.name() + " took chunks and a VM without a sync");
        Bystanders others = Bystanders.beside(stage, host);
        shim.delaySyncs(STALLED);
        String became =
                stage.untilMoved(host, Stage.OUTLAST_S, second -> others.look()).orElse("they stayed");
        others.requireRunning();
        shim.delaySyncs(Duration.ZERO);
        return became + "; " + (shim.delayedSyncs() - before) + " syncs were late";
    }
}
