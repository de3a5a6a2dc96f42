package dev.stardust.scheduler.actor;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.scheduler.deploy.IdleClones;
import dev.stardust.scheduler.host.SilentHosts;
import dev.stardust.scheduler.job.ScheduledJobs;
import dev.stardust.scheduler.move.AutomaticMoves;
import dev.stardust.scheduler.move.MoveExecutor;
import dev.stardust.scheduler.request.SchedulerCommand;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.scheduler.rollout.DeployParts;
import dev.stardust.scheduler.rollout.Remove;
import dev.stardust.scheduler.snapshot.DeploymentSchedules;
import dev.stardust.scheduler.snapshot.ScheduledSnapshots;
import dev.stardust.scheduler.snapshot.SnapshotDeployment;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.function.BiPredicate;
import org.apache.pekko.actor.typed.ActorRef;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lists the periodic duties of the {@link Scheduler} and their intervals. The actor runs them between its messages, so
 * they may use its {@link RequestQueue} and must not block.
 */
record PeriodicDuties(
        StateCache stateCache,
        HostClient hosts,
        EventLog events,
        RequestQueue queue,
        ActorRef<SchedulerCommand> scheduler,
        ActorRef<SchedulerResponse> nobody) {
    private static final Logger LOG = LoggerFactory.getLogger(PeriodicDuties.class);

    /** A duty, which is also the message of its timer. */
    record Duty(Duration interval, Runnable tick) implements SchedulerCommand {}

    List<Duty> all(SilentHosts silentHosts, MoveExecutor moves, DeployParts deployParts) {
        IdleClones idleClones = new IdleClones(stateCache, hosts);
        DeploymentSchedules schedules = new DeploymentSchedules();
        return List.of(
                new Duty(Duration.ofMillis(250), new HostMonitor(stateCache, queue, silentHosts, events, nobody)::tick),
                onLeader(Duration.ofSeconds(1), new InterruptedRequests(stateCache, queue, events, nobody)::tick),
                onLeader(Duration.ofSeconds(1), new AutomaticMoves(stateCache, hosts, moves)::tick),
                onLeader(Duration.ofSeconds(1), () -> checkClones(idleClones)),
                onLeader(Duration.ofSeconds(1), new RouteRepair(stateCache)::tick),
                onLeader(Duration.ofSeconds(5), new ScheduledSnapshots(stateCache, hosts, Instant::now)::tick),
                onLeader(Duration.ofSeconds(5), new ScheduledJobs(stateCache, hosts, events, Instant::now)::tick),
                onLeader(Duration.ofSeconds(5), () -> queueSnapshots(schedules)),
                onLeader(
                        Duration.ofSeconds(5),
                        new AutoRemovedVms(stateCache, hosts, vm -> scheduler.tell(new Remove(vm, false, nobody)))
                                ::tick),
                new Duty(Duration.ofSeconds(5), deployParts::dropAbandoned),
                onLeader(Duration.ofMinutes(10), new ExpiredSecrets(stateCache)::tick));
    }

    private Duty onLeader(Duration interval, Runnable tick) {
        return new Duty(interval, () -> {
            if (stateCache.leaderTerm().isPresent()) {
                tick.run();
            }
        });
    }

    private void checkClones(IdleClones clones) {
        BiPredicate<ClusterState, String> locks = queue.locks();
        try {
            clones.tick(vm -> locks.test(stateCache.now(), vm));
        } catch (IllegalArgumentException e) {
            LOG.debug("cannot check for idle clones", e);
        }
    }

    private void queueSnapshots(DeploymentSchedules schedules) {
        schedules
                .due(stateCache.now(), Instant.now())
                .forEach(request -> queue.add(new SnapshotDeployment(request, nobody)));
    }
}
