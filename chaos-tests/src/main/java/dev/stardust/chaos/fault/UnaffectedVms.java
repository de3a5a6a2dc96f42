package dev.stardust.chaos.fault;

import static dev.stardust.chaos.ToolException.require;

import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** Checks the VMs that a fault must not affect. None of them may stop, move or restart. */
final class UnaffectedVms {
    private static final long LONGEST_SILENCE_NS = TimeUnit.SECONDS.toNanos(5);

    private final ChaosCluster stage;
    private final Map<String, Member> hosts = new HashMap<>();
    private final Map<String, Long> beats = new HashMap<>();

    UnaffectedVms(ChaosCluster stage, List<String> vms) {
        this.stage = stage;
        vms.forEach(vm -> hosts.put(vm, stage.hostOf(vm)));
    }

    /** Selects the VMs on all hosts except this one. */
    static UnaffectedVms onOtherHosts(ChaosCluster stage, Member host) {
        return new UnaffectedVms(
                stage,
                stage.vms().stream()
                        .filter(vm -> !stage.hostOf(vm).equals(host))
                        .toList());
    }

    /** Checks for restarts, which reset a guest's heartbeat number to 1. Call about once per second. */
    void checkNotRestarted() {
        hosts.forEach((vm, host) -> GuestLog.read(host.serialLog(vm)).last().ifPresent(beat -> {
            require(
                    beat.n() >= beats.getOrDefault(vm, 0L),
                    "VM " + vm + " was restarted, although the fault should not have affected it");
            beats.put(vm, beat.n());
        }));
    }

    /** Checks that all guests still run. Call after the fault has lasted longer than a lease. */
    void requireRunning() {
        checkNotRestarted();
        long sinceNs = System.nanoTime() - LONGEST_SILENCE_NS;
        hosts.forEach((vm, host) -> require(
                stage.pulse().since(vm, sinceNs).equals(Optional.of(host)),
                "VM " + vm + " stopped running on " + host.name()
                        + ", although the fault should not have affected it"));
    }
}
