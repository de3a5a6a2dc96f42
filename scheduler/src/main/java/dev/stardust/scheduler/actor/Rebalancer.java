package dev.stardust.scheduler.actor;

import dev.stardust.scheduler.move.ChosenMove;
import dev.stardust.scheduler.move.MoveExecutor;
import dev.stardust.scheduler.placement.RebalancePlan;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.ArrivalEntry;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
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

    private final Catalog catalog;
    private final Balance balance;
    private final MoveExecutor executor;

    /** The time of the last attempt to migrate each VM. A VM whose migration failed waits behind the others. */
    private final Map<String, Long> triedMs = new ConcurrentHashMap<>();

    private volatile long pausedUntilMs;

    Rebalancer(Catalog catalog, HostDesk hosts, MoveExecutor executor) {
        this.catalog = catalog;
        this.balance = new Balance(hosts);
        this.executor = executor;
    }

    /** Starts the next migrations without blocking. */
    void tick() {
        Picture picture = catalog.now();
        long nowMs = nowMs();
        if ((pausedUntilMs != 0 && nowMs < pausedUntilMs) || !ClusterSetting.REBALANCE.isOn(picture)) {
            return;
        }
        Set<String> busy = busyHosts(picture);
        busy.addAll(executor.busyHosts(picture));
        if (picture.living().stream().filter(host -> !busy.contains(host)).count() < 2) {
            return;
        }
        long pauseMs = busy.isEmpty() ? MAX_PAUSE_MS : BUSY_PAUSE_MS;
        long afterMs = ClusterSetting.REBALANCE_AFTER.ms(picture);
        pausedUntilMs = nowMs + MAX_PAUSE_MS;
        triedMs.values().removeIf(at -> nowMs - at > Math.max(afterMs, MAX_PAUSE_MS));
        CompletableFuture.supplyAsync(() -> new Balance.Choice(afterMs, false, Set.copyOf(triedMs.keySet())))
                .thenComposeAsync(choice -> balance.propose(picture, busy, choice, AT_ONCE, false))
                .thenAccept(proposal -> {
                    pausedUntilMs = nowMs() + (proposal.moves().isEmpty() ? Math.min(afterMs, pauseMs) : 0);
                    for (RebalancePlan.Step step : proposal.moves()) {
                        triedMs.put(step.vm(), nowMs);
                        executor.runAll(
                                picture,
                                List.of(ChosenMove.toRebalance(picture, step, true)),
                                (move, failure) -> LOG.debug("the move of {} has ended", move.vms(), failure));
                    }
                })
                .exceptionally(failure -> {
                    LOG.warn("automatic rebalancing failed", failure);
                    return null;
                });
    }

    /** Returns whether automatic rebalancing has brought a VM to its host within the last hour. */
    static boolean hasMovedRecently(Picture picture, String vm) {
        return picture.find(Kind.ARRIVALS, vm)
                .filter(arrival -> arrival.epoch() == picture.placed(vm).epoch())
                .map(ArrivalEntry::rebalancedAtMs)
                .filter(atMs -> System.currentTimeMillis() - atMs < RebalancePlan.LOAD_MOVE_INTERVAL.toMillis())
                .isPresent();
    }

    /** Returns the sources and targets of the running moves. Their load is about to change. */
    static Set<String> busyHosts(Picture picture) {
        Set<String> busy = new HashSet<>();
        for (String vm : picture.index().moving()) {
            busy.add(picture.placed(vm).host());
            picture.goingTo(vm).ifPresent(busy::add);
        }
        return busy;
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }
}
