package dev.stardust.ops.cli.move;

import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.resource.Nodes.Drain;
import dev.stardust.ops.resource.Nodes.Leaving;
import dev.stardust.ops.resource.Vms.Vm;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Checks what has become of the VMs that a drain has moved. A VM that moves by a restart starts only after its move. */
final class DrainedVms {
    private static final RetryPolicy STARTING = RetryPolicy.POLL.withinSeconds(120);

    /** A moved VM starts at once. One that stays down for this many polls has stopped for another reason. */
    private static final int POLLS_WHILE_DOWN = 20;

    private final String host;
    private final Set<String> leaving;

    /** The VMs that were running, or may have been shut down for a move that was already in progress. */
    private final Set<String> active;

    /** @param before the cluster's VMs just before the drain's first status */
    DrainedVms(Drain first, Vm[] before) {
        host = first.host();
        leaving = first.vms().stream().map(Leaving::name).collect(Collectors.toSet());
        active = Stream.of(before)
                .filter(vm -> leaving.contains(vm.name()) && !vm.state().equals("failed"))
                .filter(vm -> !isDown(vm) || vm.operation() != null)
                .map(Vm::name)
                .collect(Collectors.toSet());
    }

    private static boolean isDown(Vm vm) {
        return vm.state().equals("stopped") || vm.state().equals("ended");
    }

    /** Waits until the restarted VMs have started, and fails if one of them has failed, or a moved VM was lost. */
    void requireStarted(Supplier<Vm[]> list) {
        Retry retry = STARTING.start();
        int pollsWhileDown = 0;
        List<Vm> pending;
        do {
            List<Vm> moved = Stream.of(list.get())
                    .filter(vm -> leaving.contains(vm.name()) && !vm.host().equals(host))
                    .toList();
            moved.forEach(this::requireAlive);
            pending = moved.stream()
                    .filter(vm -> active.contains(vm.name())
                            && (isDown(vm) || vm.state().equals("starting")))
                    .toList();
            boolean allDown = pending.stream().allMatch(vm -> isDown(vm) && vm.operation() == null);
            if (pending.isEmpty() || (allDown && ++pollsWhileDown == POLLS_WHILE_DOWN)) {
                return;
            }
        } while (retry.pause());
        throw new CliException(
                CliException.REFUSED,
                pending.get(0).name() + " moved to " + pending.get(0).host()
                        + ", but has not started there yet: see 'stardust ps'");
    }

    private void requireAlive(Vm vm) {
        if (vm.state().equals("lost")) {
            throw new CliException(
                    CliException.REFUSED, vm.name() + " moved to a host that has since died: see 'stardust ps'");
        }
        if (vm.state().equals("failed") && active.contains(vm.name())) {
            throw new CliException(
                    CliException.REFUSED,
                    vm.name() + " moved to " + vm.host() + ", but failed there: " + Printable.of(vm.reason())
                            + ". Fix the cause, then run 'stardust start " + vm.name() + "'");
        }
    }
}
