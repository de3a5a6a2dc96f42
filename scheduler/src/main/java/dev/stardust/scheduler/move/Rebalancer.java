package dev.stardust.scheduler.move;

import dev.stardust.scheduler.placement.RebalancePlan;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.state.ArrivalEntry;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Rebalances the cluster automatically by starting up to two migrations at a time. Runs on the leader, and leaves out the
 * hosts that a VM is moving from or to.
 */
final class Rebalancer {
    private static final Logger LOG = LoggerFactory.getLogger(Rebalancer.class);
    private static final int AT_ONCE = 2;

    /** The longest pause after a check that finds nothing to migrate. */
    private static final long MAX_PAUSE_MS = 60_000;

    /** The longest such pause if some hosts were left out. */
    private static final long BUSY_PAUSE_MS = 5_000;

    private final StateCache stateCache;
    private final RebalancePlanner balance;
    private final MoveExecutor executor;

    /** The time of the last attempt to migrate each VM. A VM whose migration failed waits behind the others. */
    private final Map<String, Long> triedMs = new ConcurrentHashMap<>();

    private volatile long pausedUntilMs;

    Rebalancer(StateCache stateCache, HostClient hosts, MoveExecutor executor) {
        this.stateCache = stateCache;
        this.balance = new RebalancePlanner(hosts);
        this.executor = executor;
    }

    /** Starts the next migrations without blocking. */
    void tick() {
        ClusterState state = stateCache.now();
        long nowMs = nowMs();
        if ((pausedUntilMs != 0 && nowMs < pausedUntilMs) || !ClusterSetting.REBALANCE.isOn(state)) {
            return;
        }
        Set<String> busy = busyHosts(state);
        busy.addAll(executor.busyHosts(state));
        if (state.living().stream().filter(host -> !busy.contains(host)).count() < 2) {
            return;
        }
        long pauseMs = busy.isEmpty() ? MAX_PAUSE_MS : BUSY_PAUSE_MS;
        long afterMs = ClusterSetting.REBALANCE_AFTER.ms(state);
        pausedUntilMs = nowMs + MAX_PAUSE_MS;
        triedMs.values().removeIf(at -> nowMs - at > Math.max(afterMs, MAX_PAUSE_MS));
        CompletableFuture.supplyAsync(() -> new RebalancePlanner.Choice(afterMs, false, Set.copyOf(triedMs.keySet())))
                .thenComposeAsync(choice -> balance.propose(state, busy, choice, AT_ONCE, false))
                .thenAccept(proposal -> {
                    pausedUntilMs = nowMs() + (proposal.moves().isEmpty() ? Math.min(afterMs, pauseMs) : 0);
                    for (RebalancePlan.Step step : proposal.moves()) {
                        triedMs.put(step.vm(), nowMs);
                        executor.runAll(
                                state,
                                List.of(ChosenMove.toRebalance(state, step, true)),
                                (move, failure) -> LOG.debug("the move of {} has ended", move.vms(), failure));
                    }
                })
                .exceptionally(failure -> {
                    LOG.warn("automatic rebalancing failed", failure);
                    return null;
                });
    }

    /** Returns whether automatic rebalancing has brought a VM to its host within the last hour. */
    static boolean hasMovedRecently(ClusterState state, String vm) {
        return state.find(Kind.ARRIVALS, vm)
                .filter(arrival -> arrival.epoch() == state.placed(vm).epoch())
                .map(ArrivalEntry::rebalancedAtMs)
                .filter(atMs -> System.currentTimeMillis() - atMs < RebalancePlan.LOAD_MOVE_INTERVAL.toMillis())
                .isPresent();
    }

    /** Returns the sources and targets of the running moves. Their load is about to change. */
    static Set<String> busyHosts(ClusterState state) {
        Set<String> busy = new HashSet<>();
        for (String vm : state.index().moving()) {
            busy.add(state.placed(vm).host());
            state.goingTo(vm).ifPresent(busy::add);
        }
        return busy;
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }
}
