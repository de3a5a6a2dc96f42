package dev.stardust.scheduler.actor;

import dev.stardust.migration.core.Attempt;
import dev.stardust.scheduler.placement.RebalancePlan;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.Picture;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Rebalances the cluster automatically by migrating up to two VMs at a time. Runs on the leader, and only while no
 * other VM is migrating.
 */
final class Rebalancer {
    private static final Logger LOG = LoggerFactory.getLogger(Rebalancer.class);
    private static final int AT_ONCE = 2;

    /** The longest pause after a check that finds nothing to migrate. */
    private static final long MAX_PAUSE_MS = 60_000;

    private final Catalog catalog;
    private final Balance balance;
    private final BiConsumer<Attempt, String> move;

    /** The time of the last attempt to migrate each VM. A VM whose migration failed waits behind the others. */
    private final Map<String, Long> triedMs = new ConcurrentHashMap<>();

    private volatile long pausedUntilMs;

    Rebalancer(Catalog catalog, HostDesk hosts, BiConsumer<Attempt, String> move) {
        this.catalog = catalog;
        this.balance = new Balance(hosts);
        this.move = move;
    }

    /** Starts the next migrations without blocking. */
    void tick() {
        Picture picture = catalog.now();
        long nowMs = nowMs();
        if ((pausedUntilMs != 0 && nowMs < pausedUntilMs)
                || !ClusterSetting.REBALANCE.isOn(picture)
                || !isClusterIdle(picture)) {
            return;
        }
        long afterMs = ClusterSetting.REBALANCE_AFTER.ms(picture);
        pausedUntilMs = nowMs + MAX_PAUSE_MS;
        triedMs.values().removeIf(at -> nowMs - at > Math.max(afterMs, MAX_PAUSE_MS));
        CompletableFuture.supplyAsync(() -> new Balance.Choice(afterMs, false, Set.copyOf(triedMs.keySet())))
                .thenComposeAsync(choice -> balance.propose(picture, choice, AT_ONCE))
                .thenAccept(proposal -> {
                    pausedUntilMs = nowMs() + (proposal.moves().isEmpty() ? Math.min(afterMs, MAX_PAUSE_MS) : 0);
                    for (RebalancePlan.Step step : proposal.moves()) {
                        triedMs.put(step.vm(), nowMs);
                        move.accept(
                                new Attempt(
                                        UUID.randomUUID().toString(),
                                        step.vm(),
                                        step.from(),
                                        step.to(),
                                        picture.placed(step.vm()).epoch()),
                                "to rebalance the cluster: " + step.why());
                    }
                })
                .exceptionally(failure -> {
                    LOG.warn("automatic rebalancing failed", failure);
                    return null;
                });
    }

    private static boolean isClusterIdle(Picture picture) {
        return picture.living().size() > 1
                && picture.living().stream().allMatch(picture::isUpgraded)
                && picture.vms().keySet().stream()
                        .allMatch(vm -> picture.goingTo(vm).isEmpty());
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }
}
