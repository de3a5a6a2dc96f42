package dev.stardust.scheduler.actor;

import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.migration.core.Attempt;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.scheduler.placement.DrainPlan.Fate;
import dev.stardust.scheduler.placement.DrainPlan.Step;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.StopCause;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;

/** Moves VMs off drained hosts, a few at a time, as each host's {@link DrainPlan} specifies. Runs on the leader. */
final class DrainController {
    private static final int MAX_CONCURRENT_MOVES = 2;
    private static final RetryPolicy MOVES = RetryPolicy.everyMs(30_000);

    /** After this many failed migrations, the VM is reported as stuck. */
    private static final int MAX_FAILURES = 2;

    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);

    private final Catalog catalog;
    private final HostDesk hosts;
    private final BiFunction<Attempt, String, CompletionStage<Scheduler.Decided>> move;
    private final Consumer<Attempt> relocate;

    /**
     * The time of the last attempt to move each VM from its placement. A VM whose move failed waits behind the others.
     */
    private final Map<Map.Entry<String, Placement>, Long> triedMs = new HashMap<>();

    /** The migrations of each VM from its placement during the current drain. */
    private final Map<Map.Entry<String, Placement>, Tries> migrations = new ConcurrentHashMap<>();

    /** @param refusal why the last migration could not start; empty if it started */
    private record Tries(int count, String refusal) {}

    DrainController(
            Catalog catalog,
            HostDesk hosts,
            BiFunction<Attempt, String, CompletionStage<Scheduler.Decided>> move,
            Consumer<Attempt> relocate) {
        this.catalog = catalog;
        this.hosts = hosts;
        this.move = move;
        this.relocate = relocate;
    }

    /** Starts the next moves without blocking. A host that does not respond is queried again on the next call. */
    void tick() {
        Picture picture = catalog.now();
        migrations
                .keySet()
                .removeIf(placed -> !placed.getValue()
                                .equals(picture.placements().get(placed.getKey()))
                        || picture.find(Kind.DRAINS, placed.getValue().host()).isEmpty());
        for (String host : picture.all(Kind.DRAINS).keySet()) {
            if (picture.living().contains(host)) {
                hosts.look(host).thenCompose(views -> catalog.current()
                        .thenAccept(now -> act(now, host, views, System.currentTimeMillis())));
            }
        }
    }

    private synchronized void act(Picture picture, String host, Map<String, VmView> views, long nowMs) {
        if (picture.find(Kind.DRAINS, host).isEmpty()) {
            return;
        }
        triedMs.keySet().retainAll(picture.placements().entrySet());
        List<Step> steps = DrainPlan.of(picture, host, views, nowMs);
        StopCause cause = StopCause.drainOf(picture.hostName(host));
        steps.stream().filter(step -> step.fate() == Fate.STOPS).forEach(step -> stop(host, step.vm(), cause));
        Function<Step, Long> tried = step -> triedMs.getOrDefault(Map.entry(step.vm(), picture.placed(step.vm())), 0L);
        List<Step> next = steps.stream()
                .filter(step -> step.fate() == Fate.QUEUED || step.fate() == Fate.STUCK)
                .filter(step -> Math.abs(nowMs - tried.apply(step)) >= MOVES.delayMs())
                .sorted(Comparator.comparing(tried).thenComparing(step -> mustStopFirst(picture, views.get(step.vm()))))
                .limit(Math.max(
                        0,
                        MAX_CONCURRENT_MOVES
                                - steps.stream()
                                        .filter(step -> step.fate() == Fate.MOVING
                                                || isStoppingToMove(picture, views.get(step.vm())))
                                        .count()))
                .toList();
        for (Step step : next) {
            if (mustStopFirst(picture, views.get(step.vm()))) {
                stop(host, step.vm(), StopCause.leaving(picture.hostName(host)));
                continue;
            }
            Placement from = picture.placed(step.vm());
            triedMs.put(Map.entry(step.vm(), from), nowMs);
            Attempt attempt = new Attempt(UUID.randomUUID().toString(), step.vm(), host, step.to(), from.epoch());
            if (DrainPlan.isRelocatable(picture, views.get(step.vm()))) {
                relocate.accept(attempt);
            } else {
                migrate(picture, attempt, Map.entry(step.vm(), from));
            }
        }
    }

    /** The VM is still at its placement, so all earlier attempts have failed. */
    private void migrate(Picture picture, Attempt attempt, Map.Entry<String, Placement> placed) {
        Tries earlier = migrations.getOrDefault(placed, new Tries(0, ""));
        if (earlier.count() >= MAX_FAILURES) {
            catalog.change(
                    "recording the failed migration of VM " + attempt.vm(),
                    now -> failure(now, attempt, earlier.refusal()));
        }
        migrations.put(placed, new Tries(earlier.count() + 1, ""));
        move.apply(attempt, "because " + picture.hostName(attempt.source()) + " is drained")
                .thenAccept(decided -> migrations.computeIfPresent(
                        placed,
                        (same, tries) -> new Tries(tries.count(), decided.code() == null ? "" : decided.message())));
    }

    private static Change<Void> failure(Picture now, Attempt attempt, String refusal) {
        String cause = refusal.isEmpty() ? "see 'stardust events " + attempt.vm() + "'" : refusal;
        return new Change<>(
                List.of(now.unchanged(Kind.DRAINS, attempt.source())),
                DrainPlan.recordFailure(now, attempt.source(), attempt.vm(), cause),
                null);
    }

    private static boolean mustStopFirst(Picture picture, VmView view) {
        return DrainPlan.movesByRestart(picture.vms().get(view.name())) && !DrainPlan.isRelocatable(picture, view);
    }

    private static boolean isStoppingToMove(Picture picture, VmView view) {
        return view != null && view.in(VmState.STOPPING) && mustStopFirst(picture, view);
    }

    private void stop(String host, String vm, StopCause cause) {
        hosts.tell(host, vm, STOP_TIMEOUT, told -> new HostActor.Act(vm, HostActor.Verb.END, null, cause, told));
    }
}
