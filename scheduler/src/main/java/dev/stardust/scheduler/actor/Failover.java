package dev.stardust.scheduler.actor;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.registry.Change;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.vm.catalog.Picture;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to reassign the failover-enabled VMs of dead hosts. Each new host starts its VMs when it sees the
 * assignment in the cluster state.
 */
record Failover(long term, EventLog events, ActorRef<SchedulerResponse> replyTo) implements SchedulerRequest {
    /** Whether any VM can fail over now. */
    static boolean isDue(Picture picture) {
        return picture.living().size() < picture.hosts().size()
                && !picture.isGathering()
                && FailoverPlan.of(picture, Instant.now()).stream()
                        .anyMatch(step -> !step.to().isEmpty());
    }

    @Override
    public WishPlan plan(Picture picture) {
        Change<List<FailoverPlan.Step>> change =
                FailoverPlan.change(picture, FailoverPlan.of(picture, Instant.now()), term);
        // The plan locks no VMs, so that it does not wait for a deploy, which cannot succeed on a dead host anyway.
        return new WishPlan(Set.of(), List.of(), change, (catalog, hosts, progress) -> {
            change.answer().forEach(step -> logHandOver(events, picture, step));
            Measurements.count(Measurements.Counted.FAILOVERS, change.answer().size());
            return CompletableFuture.completedStage(null);
        });
    }

    /** Logs the event of a VM that was reassigned to another host. */
    static void logHandOver(EventLog events, Picture picture, FailoverPlan.Step step) {
        events.addForVm(
                step.vm(),
                picture.idOf(step.vm()),
                "reassigned to " + picture.hostName(step.to()) + ": " + step.words());
    }

    static boolean isFailingOver(Picture picture, String vm) {
        return FailoverPlan.of(picture, Instant.now()).stream()
                .anyMatch(step -> step.vm().equals(vm) && !step.to().isEmpty());
    }
}
