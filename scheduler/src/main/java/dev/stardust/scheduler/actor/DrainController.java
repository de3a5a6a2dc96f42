package dev.stardust.scheduler.actor;

import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.migration.core.Attempt;
import dev.stardust.scheduler.placement.Disruptions;
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.scheduler.placement.DrainPlan.Fate;
import dev.stardust.scheduler.placement.DrainPlan.Step;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.StopCause;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** Moves VMs and volumes off drained hosts, a few at a time, as each host's {@link DrainPlan} specifies. Runs on the leader. */
final class DrainController {
    private static final int MAX_CONCURRENT_MOVES = 2;
    private static final RetryPolicy MOVES = RetryPolicy.everyMs(30_000);

    /** Each attempt interrupts the workload, so a VM whose move by a restart is stuck waits longer. */
    private static final RetryPolicy RESTARTS = RetryPolicy.everyMs(600_000);

    /** After this many failed migrations, the VM is reported as stuck. */
    private static final int MAX_FAILURES = 2;

    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);

    private final Catalog catalog;
    private final HostDesk hosts;
    private final BiFunction<Attempt, String, CompletionStage<Scheduler.Decided>> move;
    private final BiFunction<OfflineMove, Set<String>, CompletionStage<Scheduler.Decided>> moveOffline;
    private final Consumer<Attempt> relocate;

    /** The time of the last attempt to move each VM or volume. One whose move failed waits behind the others. */
    private final Map<Item, Long> triedMs = new HashMap<>();

    /** The attempts to move each VM or volume during the current drain. */
    private final Map<Item, Tries> migrations = new ConcurrentHashMap<>();

    private long restartsBegun;
    private CompletableFuture<?> lastRestart = CompletableFuture.completedFuture(null);

    /** A VM at one placement, or a volume on one host. */
    private record Item(String name, boolean isVolume, Placement place) {
        static Item vm(Picture picture, String vm) {
            return new Item(vm, false, picture.placed(vm));
        }

        static Item volume(String volume, String host) {
            return new Item(volume, true, new Placement(host, 1));
        }

        boolean isThere(Picture picture) {
            return isVolume
                    ? OfflineMove.isOn(picture, name, place.host())
                    : picture.isAt(name, place.host(), place.epoch());
        }
    }

    /** @param refusal why the last migration could not start; empty if it started */
    private record Tries(int count, String refusal) {
        static final Tries NONE = new Tries(0, "");
    }

    DrainController(
            Catalog catalog,
            HostDesk hosts,
            BiFunction<Attempt, String, CompletionStage<Scheduler.Decided>> move,
            BiFunction<OfflineMove, Set<String>, CompletionStage<Scheduler.Decided>> moveOffline,
            Consumer<Attempt> relocate) {
        this.catalog = catalog;
        this.hosts = hosts;
        this.move = move;
        this.moveOffline = moveOffline;
        this.relocate = relocate;
    }

    /** Starts the next moves without blocking. A host that does not respond is queried again on the next call. */
    void tick() {
        Picture picture = catalog.now();
        migrations
                .keySet()
                .removeIf(item -> !item.isThere(picture)
                        || picture.find(Kind.DRAINS, item.place().host()).isEmpty());
        for (String host : picture.all(Kind.DRAINS).keySet()) {
            if (picture.living().contains(host)) {
                long seen = restartsSeen();
                hosts.look(host).thenCompose(views -> catalog.current()
                        .thenCompose(now -> DrainSurvey.disruptions(now, hosts, host))
                        .thenAccept(limits -> act(limits, host, views, seen, System.currentTimeMillis())));
            }
        }
    }

    /** Returns the number of moves with a restart that have been requested; -1 while one of them has no response yet. */
    private synchronized long restartsSeen() {
        return lastRestart.isDone() ? restartsBegun : -1;
    }

    /** @param seen the result of {@link #restartsSeen} before the hosts were asked */
    private synchronized void act(Disruptions limits, String host, Map<String, VmView> views, long seen, long nowMs) {
        Picture picture = limits.picture();
        DrainEntry drain = picture.find(Kind.DRAINS, host).orElse(null);
        if (drain == null) {
            return;
        }
        triedMs.keySet().removeIf(item -> !item.isThere(picture));
        DrainPlan plan = new DrainPlan(picture, host, drain, views, nowMs).within(limits);
        StopCause cause = StopCause.drainOf(picture.hostName(host));
        plan.vms().stream().filter(step -> step.fate() == Fate.STOPS).forEach(step -> stop(host, step.vm(), cause));
        Map<Item, Step> steps = new LinkedHashMap<>();
        plan.vms().forEach(step -> steps.put(Item.vm(picture, step.vm()), step));
        plan.volumes().forEach(step -> steps.put(Item.volume(step.vm(), host), step));
        long free = MAX_CONCURRENT_MOVES
                - steps.values().stream()
                        .filter(step -> step.fate() == Fate.MOVING)
                        .count()
                - views.values().stream()
                        .filter(view -> isStoppingToMove(picture, view))
                        .count();
        Predicate<Item> restarts = item -> !item.isVolume()
                && plan.moveOf(item.name())
                        .filter(move ->
                                move.live().isEmpty() && !move.restarts().isEmpty())
                        .isPresent();
        List<Item> waiting = steps.keySet().stream()
                .filter(item ->
                        steps.get(item).fate() == Fate.QUEUED || steps.get(item).fate() == Fate.STUCK)
                .filter(item -> item.isVolume()
                        || plan.moveOf(item.name()).orElseThrow().next().equals(item.name()))
                .sorted(Comparator.<Item, Long>comparing(item -> triedMs.getOrDefault(item, 0L))
                        .thenComparing(restarts::test))
                .toList();
        for (Item item : waiting) {
            RetryPolicy retry = steps.get(item).fate() == Fate.STUCK && restarts.test(item) ? RESTARTS : MOVES;
            // The survey must show every earlier restart, also that of another drain.
            boolean outdated = restarts.test(item) && !limits.views().isEmpty() && seen != restartsBegun;
            if (free > 0
                    && !outdated
                    && isDue(item, retry, nowMs)
                    && begin(picture, plan, item, steps.get(item).to(), nowMs)) {
                free--;
            }
        }
    }

    /** Returns false if the item must still wait. */
    private boolean begin(Picture picture, DrainPlan drain, Item item, String target, long nowMs) {
        String host = item.place().host();
        String why = "because " + picture.hostName(host) + " is drained";
        if (item.isVolume()) {
            triedMs.put(item, nowMs);
            // Only the target knows whether the volume fits on its disk, so each attempt goes to the next host.
            List<String> targets = drain.targetsOf(item.name());
            String next = targets.get(migrations.getOrDefault(item, Tries.NONE).count() % targets.size());
            moveOffline(picture, item, OfflineMove.of(picture, List.of(), List.of(item.name()), next, why), Set.of());
            return true;
        }
        MovePlan plan = drain.moveOf(item.name()).orElseThrow();
        if (plan.method() == MovePlan.Method.SNAPSHOT && !plan.restarts().isEmpty()) {
            stop(host, item.name(), StopCause.leaving(picture.hostName(host)));
            return true;
        }
        if (plan.method() == MovePlan.Method.LIVE && keepsFailing(item) && drain.mayRestart(item.name())) {
            giveUpLiveMigration(item); // Only an attempt shows that the target's CPU cannot run the guest.
            return true;
        }
        Optional<OfflineMove> offline =
                plan.method() == MovePlan.Method.SNAPSHOT ? Optional.empty() : plan.offlineStep(picture, target, why);
        if (offline.filter(OfflineMove::copies).isPresent()) {
            return copyVolumes(picture, offline.get(), nowMs);
        }
        triedMs.put(item, nowMs);
        Attempt attempt = new Attempt(
                UUID.randomUUID().toString(),
                item.name(),
                host,
                target,
                item.place().epoch());
        switch (plan.method()) {
            case LIVE -> {
                plan.volumes().forEach(volume -> migrations.remove(Item.volume(volume, host)));
                attempt(item, List.of(item.name()), true, () -> move.apply(attempt, why));
            }
            case OFFLINE -> moveOffline(picture, item, offline.orElseThrow(), plan.restarts());
            case SNAPSHOT -> relocate.accept(attempt);
        }
        return true;
    }

    /** A copy does not count as an attempt to move its VM, which can therefore follow at once. */
    private boolean copyVolumes(Picture picture, OfflineMove copy, long nowMs) {
        Item item = Item.volume(copy.volumes().get(0), copy.source());
        if (!isDue(item, MOVES, nowMs)) {
            return false;
        }
        triedMs.put(item, nowMs);
        moveOffline(picture, item, copy, Set.of());
        return true;
    }

    private boolean isDue(Item item, RetryPolicy retry, long nowMs) {
        return Math.abs(nowMs - triedMs.getOrDefault(item, 0L)) >= retry.delayMs();
    }

    /** The VM or volume is still on its host, so all earlier attempts have failed. */
    private boolean keepsFailing(Item item) {
        return migrations.getOrDefault(item, Tries.NONE).count() >= MAX_FAILURES;
    }

    private void giveUpLiveMigration(Item vm) {
        String host = vm.place().host();
        catalog.change(
                        "planning the restart of VM " + vm.name(),
                        now -> new Change<>(
                                List.of(now.unchanged(Kind.DRAINS, host)),
                                now.find(Kind.DRAINS, host).stream()
                                        .map(drain -> Kind.DRAINS.put(host, drain.restarting(vm.name())))
                                        .toList(),
                                null))
                .thenRun(() -> migrations.remove(vm));
    }

    /** The two hosts record the cause of a failure themselves, unless it is a conflict with another request. */
    private void moveOffline(Picture picture, Item item, OfflineMove offline, Set<String> restarts) {
        boolean explained = picture.all(Kind.DRAINS)
                .get(offline.source())
                .failureOf(offline.names().get(0))
                .isPresent();
        attempt(item, offline.names(), !explained, () -> {
            CompletionStage<Scheduler.Decided> response = moveOffline.apply(offline, restarts);
            if (!restarts.isEmpty()) {
                restartsBegun++;
                lastRestart = response.toCompletableFuture();
            }
            return response;
        });
    }

    /** @param reports whether to record repeated failures, for the reservations with these names */
    private void attempt(
            Item item, List<String> names, boolean reports, Supplier<CompletionStage<Scheduler.Decided>> request) {
        Tries earlier = migrations.getOrDefault(item, Tries.NONE);
        if (reports && keepsFailing(item)) {
            String cause =
                    earlier.refusal().isEmpty() ? "see 'stardust events " + item.name() + "'" : earlier.refusal();
            recordFailure(item.place().host(), names, cause);
        }
        migrations.put(item, new Tries(earlier.count() + 1, ""));
        request.get()
                .thenAccept(decided -> migrations.computeIfPresent(
                        item,
                        (same, tries) -> new Tries(tries.count(), decided.code() == null ? "" : decided.message())));
    }

    private void recordFailure(String host, List<String> names, String cause) {
        catalog.change(
                "recording the failed move of " + names.get(0),
                now -> new Change<>(
                        List.of(now.unchanged(Kind.DRAINS, host)),
                        DrainEntry.recordFailure(now, host, names, cause),
                        null));
    }

    /** With older nodes, a container is stopped before its move has a reservation. */
    private static boolean isStoppingToMove(Picture picture, VmView view) {
        return view.in(VmState.STOPPING)
                && picture.goingTo(view.name()).isEmpty()
                && picture.find(Kind.VMS, view.name())
                        .filter(DrainPlan::movesByRestart)
                        .isPresent();
    }

    private void stop(String host, String vm, StopCause cause) {
        hosts.tell(host, vm, STOP_TIMEOUT, told -> new HostActor.Act(vm, HostActor.Verb.END, null, cause, told));
    }
}
