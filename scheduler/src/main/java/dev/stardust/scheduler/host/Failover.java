package dev.stardust.scheduler.host;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.scheduler.placement.FailoverPlan;
import dev.stardust.scheduler.request.RequestPlan;
import dev.stardust.scheduler.request.SchedulerRequest;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.vm.state.ClusterState;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * A scheduler request to reassign the failover-enabled VMs of dead hosts. Each new host starts its VMs when it sees the
 * assignment in the cluster state.
 */
public record Failover(long term, EventLog events, ActorRef<SchedulerResponse> replyTo) implements SchedulerRequest {
    /** Whether any VM can fail over now. */
    public static boolean isDue(ClusterState state) {
        return state.living().size() < state.hosts().size()
                && !state.isGathering()
                && FailoverPlan.of(state, Instant.now()).stream()
                        .anyMatch(step -> !step.to().isEmpty());
    }

    @Override
    public RequestPlan plan(ClusterState state) {
        Change<List<FailoverPlan.Step>> change =
                FailoverPlan.change(state, FailoverPlan.of(state, Instant.now()), term);
        // The plan locks no VMs, so that it does not wait for a deploy, which cannot succeed on a dead host anyway.
        return new RequestPlan(Set.of(), List.of(), change, (stateCache, hosts, progress) -> {
            change.answer().forEach(step -> logHandOver(events, state, step));
            Measurements.count(Measurements.Counted.FAILOVERS, change.answer().size());
            return CompletableFuture.completedStage(null);
        });
    }

    /** Logs the event of a VM that was reassigned to another host. */
    static void logHandOver(EventLog events, ClusterState state, FailoverPlan.Step step) {
        events.addForVm(
                step.vm(), state.idOf(step.vm()), "reassigned to " + state.hostName(step.to()) + ": " + step.words());
    }

    public static boolean isFailingOver(ClusterState state, String vm) {
        return FailoverPlan.of(state, Instant.now()).stream()
                .anyMatch(step -> step.vm().equals(vm) && !step.to().isEmpty());
    }
}
