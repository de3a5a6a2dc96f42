package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.actor.BaseSaver.Moment;
import dev.stardust.vm.agent.GuestAgent;
import dev.stardust.vm.catalog.ResolvedSpec;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** When running VMs are kept, and what their agents do around that. */
final class Moments {
    private static final Logger LOG = LoggerFactory.getLogger(Moments.class);

    /** A guest that nobody lets go on does so by itself after this time. */
    private static final int QUIET_S = 20;

    /** A guest that hangs, or still boots, is kept all the same. */
    private static final long HOLD_MS = 5_000;

    private static final long AGENT_MS = 120_000;

    /** The line that tells that a guest may be kept, if no other does. */
    private static final String READY = "ready";

    private Moments() {}

    static Moment of(HostActor.SaveBase order, ResolvedSpec vm, GuestAgents agents) {
        Moment moment = order.how().quiesce() ? quiet(vm.name(), agents) : at(order.when(), vm, agents);
        return vm.linux() == null || order.how().disksAlone() ? moment : held(moment, vm.name(), agents);
    }

    private static Moment at(String line, ResolvedSpec vm, GuestAgents agents) {
        if (line.isEmpty()) {
            return Moment.now(() -> {});
        }
        // A guest with an agent is ready when that answers, unless another line is asked for.
        return Moment.of(
                line,
                vm.linux() != null && line.equals(READY)
                        ? agents.agent(vm.name(), false, AGENT_MS)
                        : new CompletableFuture<>());
    }

    /** All that the guest has written is on its disks, and none of its programs writes. */
    private static Moment quiet(String vm, GuestAgents agents) {
        CompletionStage<GuestAgent> agent = agents.agent(vm, false, TimeUnit.SECONDS.toMillis(QUIET_S));
        return new Moment(
                null,
                agent,
                () -> agent.thenCompose(there -> there.freeze(QUIET_S)),
                () -> agent.thenCompose(GuestAgent::thaw),
                () -> {});
    }

    /** Its programs are saved waiting: wherever they go on, the kernel has new random numbers first. */
    private static Moment held(Moment moment, String vm, GuestAgents agents) {
        CompletableFuture<GuestAgent> asked = new CompletableFuture<>();
        return new Moment(
                moment.line(),
                moment.ready(),
                () -> moment.last().get().thenCompose(done -> hold(vm, agents, asked)),
                () -> {
                    var unused = asked.thenCompose(GuestAgent::release);
                    return moment.goesOn().get();
                },
                moment.safe());
    }

    private static CompletionStage<Void> hold(String vm, GuestAgents agents, CompletableFuture<GuestAgent> asked) {
        return agents.agent(vm, false, HOLD_MS)
                .thenCompose(agent -> {
                    CompletionStage<Void> held = agent.hold();
                    asked.complete(agent);
                    return held;
                })
                .toCompletableFuture()
                .orTimeout(HOLD_MS, TimeUnit.MILLISECONDS)
                .exceptionally(failure -> {
                    LOG.warn(
                            "the programs of VM {} are saved running, so its copies may begin with the same random numbers: {}",
                            vm,
                            Causes.text(failure));
                    return null;
                });
    }
}
