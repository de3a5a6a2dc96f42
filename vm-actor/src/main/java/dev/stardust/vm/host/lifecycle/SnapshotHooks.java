package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmSaver.Moment;
import dev.stardust.vm.snapshot.Snapshotter;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.BaseExport;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Builds the hooks for a snapshot of a running VM: when to take it, and what the guest agent does before and after the
 * pause.
 */
final class SnapshotHooks {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotHooks.class);

    /** A frozen guest thaws itself after this time, in case the host never does. */
    private static final int QUIET_S = 20;

    /** A guest that hangs or is still booting is snapshotted anyway after this time. */
    private static final long HOLD_MS = 5_000;

    private static final long AGENT_MS = 120_000;
    private static final long LONG_PAUSE_NS = TimeUnit.SECONDS.toNanos(1);

    /** The default line that signals that a guest is ready for its snapshot. */
    private static final String READY = "ready";

    private SnapshotHooks() {}

    static Moment of(HostActor.SaveBase order, ResolvedSpec vm, GuestAgents agents) {
        Moment moment = order.how().quiesce() ? quiesced(vm.name(), agents) : at(order.when(), vm, agents);
        return withClockSet(
                vm.linux() == null || order.how().disksAlone()
                        ? moment
                        : withProcessesSuspended(moment, vm.name(), agents),
                () -> agents.setTime(vm.name()),
                System::nanoTime);
    }

    /** Pauses the guest when all VMs of the snapshot are ready, and captures it when all are paused. */
    static Moment behind(SnapshotBarrier barrier, Moment moment, RemoteMachine machine) {
        return new Moment(
                moment.line(),
                moment.ready(),
                () -> barrier.pass(() -> moment.last().get().thenCompose(done -> pause(machine)))
                        .exceptionallyCompose(failure -> Snapshotter.releaseExport(machine)
                                .thenCompose(resumed -> moment.goesOn().get())
                                .handle((done, alsoFailed) -> {
                                    throw new CompletionException(Causes.of(failure));
                                })),
                moment.goesOn(),
                moment.safe());
    }

    private static CompletionStage<?> pause(RemoteMachine machine) {
        return machine.request(BaseExport.HOLD, Map.of(), Duration.ofMillis(BaseExport.HOLD_LIMIT_MS));
    }

    /** The guest's clocks stop during a long pause. After a short one, setting the time would add more error than it removes. */
    static Moment withClockSet(Moment moment, Supplier<CompletionStage<Void>> setTime, LongSupplier clockNs) {
        AtomicLong pausedNs = new AtomicLong(clockNs.getAsLong());
        return new Moment(
                moment.line(),
                moment.ready(),
                () -> moment.last().get().thenRun(() -> pausedNs.set(clockNs.getAsLong())),
                () -> {
                    if (clockNs.getAsLong() - pausedNs.get() < LONG_PAUSE_NS) {
                        return moment.goesOn().get();
                    }
                    // The guest's processes must not see the old time, and must resume even after a failure.
                    return setTime.get().exceptionally(failure -> null).thenCompose(sent -> moment.goesOn()
                            .get());
                },
                moment.safe());
    }

    private static Moment at(String line, ResolvedSpec vm, GuestAgents agents) {
        if (line.isEmpty()) {
            return Moment.now(() -> {});
        }
        // With the default line, a guest is also ready as soon as its agent responds.
        return Moment.of(
                line,
                vm.linux() != null && line.equals(READY)
                        ? agents.agent(vm.name(), false, AGENT_MS)
                        : new CompletableFuture<>());
    }

    /** Quiesces the guest: its writes are flushed to disk, and further writes block. */
    private static Moment quiesced(String vm, GuestAgents agents) {
        CompletionStage<GuestAgent> agent = agents.agent(vm, false, TimeUnit.SECONDS.toMillis(QUIET_S));
        return new Moment(
                null,
                agent,
                () -> agent.thenCompose(there -> there.freeze(QUIET_S)),
                () -> agent.thenCompose(GuestAgent::thaw),
                () -> {});
    }

    /**
     * Suspends the guest's processes for the snapshot, so that the kernel of each clone is reseeded before they run
     * again.
     */
    private static Moment withProcessesSuspended(Moment moment, String vm, GuestAgents agents) {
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
                            "cannot suspend the processes of VM {} for the snapshot, so its clones may start with the"
                                    + " same random numbers: {}",
                            vm,
                            Causes.text(failure));
                    return null;
                });
    }
}
