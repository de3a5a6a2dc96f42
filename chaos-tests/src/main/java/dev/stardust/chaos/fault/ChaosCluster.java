package dev.stardust.chaos.fault;

import static dev.stardust.chaos.ToolException.require;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.net.Network;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.TimeUnit;

/** The cluster that a chaos run injects faults into, with the operations and checks that all faults share. */
record ChaosCluster(
        LocalCluster nodes,
        Map<Member, Network.Namespace> places,
        Map<Member, Shim> shims,
        List<String> vms,
        HeartbeatMonitor pulse,
        Random random) {
    static final int LIMIT_MS = 180_000;
    static final long POLL_MS = 50;

    /** The duration of a fault that need not cause a failover. It is longer than a lease plus the failover after it. */
    static final int FAULT_DURATION_S = 20;

    /**
     * A fault lasts until its host's VMs have failed over, but at most this long, because a flapping link may keep its
     * lease.
     */
    private static final int LONGEST_S = 45;

    /** An action that runs about once per second during a fault. The first call passes 0. */
    interface EachSecond {
        void at(int second) throws IOException;
    }

    /** The host of the VM's latest heartbeat. */
    Member hostOf(String vm) {
        return pulse.since(vm, System.nanoTime() - TimeUnit.MILLISECONDS.toNanos(LIMIT_MS))
                .orElseThrow();
    }

    List<String> vmsOn(Member host) {
        return vms.stream().filter(vm -> hostOf(vm).equals(host)).toList();
    }

    Member otherThan(Member host) {
        List<Member> others =
                nodes.members().stream().filter(any -> !any.equals(host)).toList();
        return others.get(random.nextInt(others.size()));
    }

    /** Imports a new probe image through the given node. */
    ReadProbe probe(Member asked) throws IOException {
        return new ReadProbe(nodes, asked, random);
    }

    /** Applies a fault until the host's VMs have failed over, then removes it. Returns a description of the outcome. */
    String inject(HostFault blow, Member host) throws IOException, InterruptedException {
        List<String> its = vmsOn(host);
        Optional<String> moved = untilMoved(host, LONGEST_S, second -> blow.inject(host, places.get(host), second));
        blow.heal(nodes, host, places.get(host));
        require(
                moved.isPresent() || blow == HostFault.FLAPPING,
                "the VMs " + its + " did not fail over within " + LONGEST_S + " s");
        return moved.orElse("VMs stayed on the host");
    }

    /** Waits until all of a host's VMs run elsewhere, and describes how long that took. Returns empty on timeout. */
    Optional<String> untilMoved(Member host, int longestS, EachSecond meanwhile)
            throws IOException, InterruptedException {
        List<String> its = vmsOn(host);
        long beganNs = System.nanoTime();
        for (int second = 0; second < longestS; second++) {
            meanwhile.at(second);
            for (long ms = 0; ms < 1_000; ms += POLL_MS) {
                Thread.sleep(POLL_MS);
                if (its.stream().noneMatch(vm -> hostOf(vm).equals(host))) {
                    return Optional.of(String.format(
                            Locale.ROOT, "VMs failed over after %.1f s", (System.nanoTime() - beganNs) / 1e9));
                }
            }
        }
        return Optional.empty();
    }

    /**
     * Waits until every node reports every VM as running and protected by failover. Each guest must send heartbeats on
     * the reported host, and no other host may have its directory.
     */
    void awaitHealthy() {
        long sinceNs = System.nanoTime();
        for (Member asked : nodes.members()) {
            for (String vm : vms) {
                LocalCluster.await(
                        asked.name() + " reports " + vm + " as running and protected by failover", LIMIT_MS, () -> {
                            JsonNode told = nodes.client(asked).get("/vms/" + vm + "/explanation");
                            return told.path("state").asText().equals("running")
                                    && told.path("death").asText().startsWith("it restarts on another host")
                                    && pulse.since(vm, sinceNs)
                                            .map(Member::name)
                                            .equals(Optional.of(
                                                    told.path("host").asText()))
                                    && nodes.members().stream()
                                                    .filter(host -> Files.exists(host.vmDirectory(vm)))
                                                    .count()
                                            == 1;
                        });
            }
        }

        require(pulse.violations().isEmpty(), "VMs ran on two hosts at once: " + pulse.violations());
    }
}
