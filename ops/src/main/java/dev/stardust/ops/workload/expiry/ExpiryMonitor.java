package dev.stardust.ops.workload.expiry;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.api.Caller;
import dev.stardust.ops.workload.deployment.DeploymentTeardown;
import dev.stardust.ops.workload.vm.VmService;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Removes the expired VMs, snapshots and clones of deployments, while this node is the leader. */
public final class ExpiryMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ExpiryMonitor.class);
    private static final long POLL_MS = 2_000;
    private static final RetryPolicy AFTER_FAILURE = RetryPolicy.everyMs(10_000);
    private static final int REMOVALS_PER_POLL = 32;

    private final Lane lane = Background.shared().lane("expiry");
    private final LeaderTime leaderTime = new LeaderTime();

    /** The removals that run, or that have just failed. A slow removal must not delay the others. */
    private final Set<String> busy = ConcurrentHashMap.newKeySet();

    /** @param member supplies the services, or empty while this node is in no cluster */
    public ExpiryMonitor(Supplier<Optional<Services>> member) {
        lane.every(POLL_MS, "removing expired objects", () -> member.get().ifPresent(this::poll));
    }

    /** The services that remove the objects. */
    public record Services(
            StateCache stateCache, EventLog events, Supplier<DeploymentTeardown> teardown, Supplier<VmService> vms) {}

    private void poll(Services services) {
        services.stateCache().leaderTerm().ifPresent(term -> {
            Instant now = Instant.now();
            Removals removals = new Removals(services, now, leaderTime.check(term, now));
            ExpiryPlan plan = removals.plan(services.stateCache().now());
            start("clone ", plan.clones(), removals::removeClone);
            start("VM ", plan.vms(), removals::removeVm);
            start("snapshot ", plan.snapshots(), removals::removeSnapshot);
            start("entry ", plan.orphans(), removals::removeOrphan);
        });
    }

    private void start(String kind, List<String> names, Function<String, CompletionStage<?>> remove) {
        List<String> next = names.stream()
                .filter(name -> !busy.contains(kind + name))
                .limit(REMOVALS_PER_POLL)
                .toList();
        for (String name : next) {
            busy.add(kind + name);
            CompletableFuture.completedStage(name).thenCompose(remove::apply).whenComplete((done, failure) -> {
                if (failure == null) {
                    busy.remove(kind + name);
                } else {
                    LOG.warn("cannot remove the expired {}{} now: {}", kind, name, Causes.text(failure));
                    Background.shared().after("expiry-retry", AFTER_FAILURE.delayMs(), () -> busy.remove(kind + name));
                }
            });
        }
    }

    /** Each removal decides again on the current state, because this node's view may lack a renewal or a new namesake. */
    private record Removals(Services services, Instant now, Duration reachable) {
        ExpiryPlan plan(ClusterState state) {
            return new ExpiryPlan(state, now, reachable);
        }

        CompletionStage<?> removeClone(String name) {
            return services.stateCache()
                    .current()
                    .thenCompose(state -> !plan(state).clones().contains(name)
                            ? CompletableFuture.completedStage(null)
                            : services.teardown()
                                    .get()
                                    .remove(name, true, false, Caller.NODE)
                                    .thenRun(() -> services.events()
                                            .add("deployment", name, "the clone has expired, and was removed")));
        }

        CompletionStage<?> removeVm(String vm) {
            return services.stateCache()
                    .change("expiring VM " + vm, state -> plan(state).startRemoval(vm))
                    .thenCompose(due -> due.map(expiry -> removeVm(vm, expiry.owner()))
                            .orElse(CompletableFuture.completedStage(null)));
        }

        private CompletionStage<Void> removeVm(String vm, String id) {
            return services.vms().get().remove(vm, true, id).thenRun(() -> services.events()
                    .addForVm(vm, id.isEmpty() ? null : id, "the VM has expired, and was removed"));
        }

        CompletionStage<?> removeSnapshot(String name) {
            return services.stateCache()
                    .change("removing snapshot " + name, state -> plan(state).removeSnapshot(name))
                    .thenAccept(removed -> {
                        if (removed) {
                            services.events().add("snapshot", name, "the snapshot has expired, and was removed");
                        }
                    });
        }

        CompletionStage<?> removeOrphan(String key) {
            return services.stateCache().change("removing the expiry of " + key, state -> plan(state)
                    .removeOrphan(key));
        }
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
