package dev.stardust.scheduler.actor;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.scheduler.deploy.IdleClones;
import dev.stardust.scheduler.host.SilentHosts;
import dev.stardust.scheduler.job.ScheduledJobs;
import dev.stardust.scheduler.move.MoveExecutor;
import dev.stardust.scheduler.snapshot.DeploymentSchedules;
import dev.stardust.scheduler.snapshot.ScheduledSnapshots;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Picture;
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
        Catalog catalog,
        HostDesk hosts,
        EventLog events,
        RequestQueue queue,
        ActorRef<SchedulerCommand> scheduler,
        ActorRef<SchedulerResponse> nobody) {
    private static final Logger LOG = LoggerFactory.getLogger(PeriodicDuties.class);

    /** A duty, which is also the message of its timer. */
    record Duty(Duration interval, Runnable tick) implements SchedulerCommand {}

    List<Duty> all(SilentHosts silentHosts, MoveExecutor moves, DeployParts deployParts) {
        IdleClones idleClones = new IdleClones(catalog, hosts);
        DeploymentSchedules schedules = new DeploymentSchedules();
        return List.of(
                new Duty(Duration.ofMillis(250), new HostMonitor(catalog, queue, silentHosts, events, nobody)::tick),
                onLeader(Duration.ofSeconds(1), new InterruptedRequests(catalog, queue, events, nobody)::tick),
                onLeader(Duration.ofSeconds(1), new AutomaticMoves(catalog, hosts, moves)::tick),
                onLeader(Duration.ofSeconds(1), () -> checkClones(idleClones)),
                onLeader(Duration.ofSeconds(5), new ScheduledSnapshots(catalog, hosts, Instant::now)::tick),
                onLeader(Duration.ofSeconds(5), new ScheduledJobs(catalog, hosts, events, Instant::now)::tick),
                onLeader(Duration.ofSeconds(5), () -> queueSnapshots(schedules)),
                onLeader(
                        Duration.ofSeconds(5),
                        new AutoRemovedVms(catalog, hosts, vm -> scheduler.tell(new Remove(vm, false, nobody)))::tick),
                new Duty(Duration.ofSeconds(5), deployParts::dropAbandoned),
                onLeader(Duration.ofMinutes(10), new ExpiredSecrets(catalog)::tick));
    }

    private Duty onLeader(Duration interval, Runnable tick) {
        return new Duty(interval, () -> {
            if (catalog.leaderTerm().isPresent()) {
                tick.run();
            }
        });
    }

    private void checkClones(IdleClones clones) {
        BiPredicate<Picture, String> locks = queue.locks();
        try {
            clones.tick(vm -> locks.test(catalog.now(), vm));
        } catch (IllegalArgumentException e) {
            LOG.debug("cannot check for idle clones", e);
        }
    }

    private void queueSnapshots(DeploymentSchedules schedules) {
        schedules
                .due(catalog.now(), Instant.now())
                .forEach(request -> queue.add(new SnapshotDeployment(request, nobody)));
    }
}
