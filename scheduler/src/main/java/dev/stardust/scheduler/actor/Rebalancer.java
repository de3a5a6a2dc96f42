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

/** On the leader: has VMs moved for balance, two at a time, while no others move. */
final class Rebalancer {
    private static final Logger LOG = LoggerFactory.getLogger(Rebalancer.class);
    private static final int AT_ONCE = 2;

    /** Looks that find nothing to move are at most so far apart. */
    private static final long LONGEST_REST_MS = 60_000;

    private final Catalog catalog;
    private final Balance balance;
    private final BiConsumer<Attempt, String> move;

    /** When each VM was last told to move: one that fails lets the others go first. */
    private final Map<String, Long> triedMs = new ConcurrentHashMap<>();

    private volatile long restsUntilMs;

    Rebalancer(Catalog catalog, HostDesk hosts, BiConsumer<Attempt, String> move) {
        this.catalog = catalog;
        this.balance = new Balance(hosts);
        this.move = move;
    }

    /** Returns at once. */
    void tick() {
        Picture picture = catalog.now();
        long nowMs = nowMs();
        if ((restsUntilMs != 0 && nowMs < restsUntilMs)
                || !ClusterSetting.REBALANCE.isOn(picture)
                || !isCalm(picture)) {
            return;
        }
        long afterMs = ClusterSetting.REBALANCE_AFTER.ms(picture);
        restsUntilMs = nowMs + LONGEST_REST_MS;
        triedMs.values().removeIf(at -> nowMs - at > Math.max(afterMs, LONGEST_REST_MS));
        CompletableFuture.supplyAsync(() -> new Balance.Choice(afterMs, false, Set.copyOf(triedMs.keySet())))
                .thenComposeAsync(choice -> balance.propose(picture, choice, AT_ONCE))
                .thenAccept(proposal -> {
                    restsUntilMs = nowMs() + (proposal.moves().isEmpty() ? Math.min(afterMs, LONGEST_REST_MS) : 0);
                    for (RebalancePlan.Step step : proposal.moves()) {
                        triedMs.put(step.vm(), nowMs);
                        move.accept(
                                new Attempt(
                                        UUID.randomUUID().toString(),
                                        step.vm(),
                                        step.from(),
                                        step.to(),
                                        picture.placed(step.vm()).epoch()),
                                "for balance: " + step.why());
                    }
                })
                .exceptionally(failure -> {
                    LOG.warn("no VMs are moved for balance", failure);
                    return null;
                });
    }

    private static boolean isCalm(Picture picture) {
        return picture.living().size() > 1
                && picture.living().stream().allMatch(picture::isUpgraded)
                && picture.vms().keySet().stream()
                        .allMatch(vm -> picture.goingTo(vm).isEmpty());
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }
}
