package dev.stardust.vm.host.hook;

import dev.stardust.cluster.background.BlockingTasks.Step;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.VmHook;
import java.io.IOException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/** The guest agent. Its connection and its health checks rest while the guest does not execute. */
final class AgentHook implements VmHook {
    @Override
    public void suspend(Suspension suspension, Step next) throws IOException {
        VmRecord vm = suspension.vm();
        GuestAgents agents = suspension.guests().agents();
        boolean runs = vm.state() != VmState.PAUSED;
        if (suspension.sleeps() && runs && vm.spec().linux() != null) {
            // A guest that is saved before its main command has started could not serve the connection that wakes it.
            suspension.attempt(agent(agents, vm, false).thenCompose(ready -> agent(agents, vm, vm.hold() == null)));
            // The clients of a VM that has just migrated count only once their sessions have resumed.
            suspension.attempt(suspension.guests().migrations().resumed(vm.name()));
        }
        try {
            agents.suspend(vm.name()).toCompletableFuture().join();
            if (suspension.sleeps() && suspension.guests().hasClients(vm.name())) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "an exec, attach, cp, ssh or port-forward is in progress. Try again when it has finished");
            }
            next.run();
        } catch (IOException | RuntimeException e) {
            if (runs) {
                agents.resume(vm.name());
            }
            throw e;
        }
    }

    @Override
    public void sleep(Suspension suspension, Step next) throws IOException {
        String vm = suspension.vm().name();
        GuestAgents agents = suspension.guests().agents();
        if (suspension.vm().state() != VmState.PAUSED) {
            // Writes the guest's page cache to its disks, so that a kill or a failover of the sleeping VM loses no
            // file.
            suspension.attempt(agents.connected(vm).thenCompose(agent -> agent.freeze(Suspension.GUEST_TIMEOUT_S)
                    .thenCombine(agent.thaw(), (frozen, thawed) -> true)));
        }
        next.run();
        agents.asleep(vm);
    }

    @Override
    public void resume(Suspension suspension, Step next) throws IOException {
        VmRecord vm = suspension.vm();
        GuestHandler guests = suspension.guests();
        guests.agents().resume(vm.name());
        next.run();
        if (vm.spec().linux() != null) {
            // The agent handles requests in order, and its first one sets the clock.
            suspension.attempt(agent(guests.agents(), vm, false).thenCompose(GuestAgent::ping));
        }
    }

    @Override
    public void wakeFailed(String vm, GuestHandler guests, String why) {
        guests.agents().vmStopped(vm, "cannot wake VM " + vm + ": " + why);
    }

    private static CompletionStage<GuestAgent> agent(GuestAgents agents, VmRecord vm, boolean workload) {
        return agents.agent(vm.name(), workload, TimeUnit.SECONDS.toMillis(Suspension.GUEST_TIMEOUT_S));
    }
}
