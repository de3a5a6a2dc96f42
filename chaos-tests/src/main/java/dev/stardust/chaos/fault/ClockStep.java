package dev.stardust.chaos.fault;

import static dev.stardust.chaos.ToolException.require;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.event.ClusterEvent;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;

/**
 * Injects a jump of a node's wall clock. No guest may stop because of it, and fencing must still work when the host is
 * then cut off from the network.
 */
final class ClockStep {
    private ClockStep() {}

    static String inject(ChaosCluster stage, Member host, Duration step) throws IOException, InterruptedException {
        Shim shim = stage.shims().get(host);
        shim.shiftClock(step);
        requireGuestsRunOn(stage);
        ReadProbe probe = stage.probe(host);
        probe.requireReadOn(host);
        probe.remove();
        requireStepped(host, step);
        // Jump again during the last lease. A deadline based on the wall clock would now be far off.
        shim.shiftClock(step.multipliedBy(2));
        String became = stage.inject(HostFault.CUT_OFF, host);
        stage.awaitHealthy();
        shim.shiftClock(Duration.ZERO);
        return "VMs kept running; after a network cut, " + became;
    }

    private static void requireGuestsRunOn(ChaosCluster stage) throws InterruptedException {
        UnaffectedVms all = new UnaffectedVms(stage, stage.vms());
        for (int second = 0; second < ChaosCluster.FAULT_DURATION_S; second++) {
            all.checkNotRestarted();
            Thread.sleep(1_000);
        }
        all.requireRunning();
    }

    /** Checks the node's clock by the timestamp of its latest event, which the probe VM caused. */
    private static void requireStepped(Member host, Duration step) throws IOException {
        List<String> events = Files.readAllLines(host.data().resolve("events.log"));
        long atMs = new ObjectMapper()
                .readValue(events.get(events.size() - 1), ClusterEvent.class)
                .atMs();
        require(
                Math.abs(atMs - System.currentTimeMillis() - step.toMillis()) < ChaosCluster.LIMIT_MS,
                "the injected clock jump had no effect on " + host.name());
    }
}
