package dev.stardust.scheduler.job;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.scheduler.deploy.StartGate;
import dev.stardust.scheduler.snapshot.ReplacedDisks;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts the scheduled jobs that are due. The leader calls {@link #tick} regularly. Thread-safe. */
public final class ScheduledJobs {
    private static final Logger LOG = LoggerFactory.getLogger(ScheduledJobs.class);
    private static final Duration START_TIMEOUT = Duration.ofMinutes(5);

    private final StateCache stateCache;
    private final HostClient hosts;
    private final EventLog events;
    private final Supplier<Instant> clock;
    private final Set<String> claiming = ConcurrentHashMap.newKeySet();

    public ScheduledJobs(StateCache stateCache, HostClient hosts, EventLog events, Supplier<Instant> clock) {
        this.stateCache = stateCache;
        this.hosts = hosts;
        this.events = events;
        this.clock = clock;
    }

    public void tick() {
        try {
            ClusterState now = stateCache.now();
            now.vms().values().stream()
                    .filter(vm ->
                            vm.ruled().schedule() != null && !vm.deployment().isEmpty())
                    .map(VmEntry::deployment)
                    .distinct()
                    // A copy has the credentials of its original.
                    .filter(deployment -> !CloneEntry.isConfined(now, deployment)
                            && now.find(Kind.RESTORES, deployment).isEmpty())
                    .filter(deployment ->
                            !DueJobs.claim(now, deployment, clock.get()).then().isEmpty() && claiming.add(deployment))
                    .forEach(this::claim);
        } catch (ClusterException e) {
            LOG.warn("cannot run scheduled jobs: {}", e.getMessage());
        }
    }

    private void claim(String deployment) {
        stateCache
                .change(
                        "claiming the scheduled jobs of " + deployment,
                        state -> DueJobs.claim(state, deployment, clock.get()))
                .whenComplete((due, failure) -> {
                    claiming.remove(deployment);
                    if (failure == null) {
                        due.forEach(this::run);
                    }
                });
    }

    private void run(String vm) {
        stateCache
                .current()
                .thenCompose(state -> start(state, vm))
                .exceptionally(failure -> "scheduled run failed: " + Causes.text(failure))
                .thenAccept(text -> events.addForVm(vm, stateCache.now().idOf(vm), text));
    }

    /** Returns the text of the event. */
    private CompletionStage<String> start(ClusterState state, String vm) {
        Placement place = state.placed(vm);
        if (state.hasKilled(place.host(), vm)) {
            // A guard makes the failover start the job on another host.
            return stateCache.change(
                    "moving the job " + vm,
                    now -> new Change<>(
                            List.of(now.unchanged(Kind.PLACEMENTS, vm)),
                            now.isAt(vm, place.host(), place.epoch())
                                    ? List.of(Kind.GUARDS.put(vm, new GuardEntry(place, false)))
                                    : List.of(),
                            "scheduled run is due: it needs another host, because its own is dead"));
        }
        VmEntry entry = state.vms().get(vm);
        return hosts.look(place.host(), vm).thenCompose(view -> {
            if (view.isEmpty() || !StartGate.isDown(view.get()) || view.get().toRun()) {
                return CompletableFuture.completedStage("scheduled run skipped: "
                        + (view.isEmpty() ? "its host does not report it" : "the previous run has not finished"));
            }
            boolean fresh = entry.awaitsDiskReset();
            return new ReplacedDisks(stateCache, hosts)
                    .save(state, vm)
                    .thenCompose(saved -> saved.ok()
                            ? hosts.tell(
                                    place.host(),
                                    vm,
                                    START_TIMEOUT,
                                    told -> new HostActor.RunAs(vm, entry.spec(), fresh, told))
                            : CompletableFuture.completedStage(saved))
                    .thenCompose(reply -> confirmed(entry.withSavedDisks(), reply))
                    .thenApply(
                            reply -> reply.ok() ? "scheduled run started" : "scheduled run failed: " + reply.message());
        });
    }

    /** Records that the host has the settings of the last deploy. */
    private CompletionStage<VmReply> confirmed(VmEntry sent, VmReply reply) {
        String vm = sent.spec().name();
        return !sent.awaitsHost() || !(reply.ok() || reply.startWasTried())
                ? CompletableFuture.completedStage(reply)
                : stateCache.change(
                        "confirming a change",
                        now -> new Change<>(
                                List.of(now.unchanged(Kind.VMS, vm)),
                                sent.equals(now.vms().get(vm))
                                        ? List.of(Kind.VMS.put(vm, sent.confirmed()))
                                        : List.of(),
                                reply));
    }
}
