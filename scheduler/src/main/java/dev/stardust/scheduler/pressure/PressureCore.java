package dev.stardust.scheduler.pressure;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Decides how a host responds to a shortage of memory. It is a pure state machine.
 *
 * <p>The remedies are tried from the mildest to the hardest, and each gets some time to work. Guests can fill memory
 * faster than that, so those that grow are paused while the shortage is critical. Busy VMs that had to sleep take turns
 * with the running ones, so that all make progress.
 */
final class PressureCore {
    /** How long the next remedy waits for an unfinished one. */
    static final long PATIENCE_MS = 15_000;

    static final long CRITICAL_PATIENCE_MS = 2_000;
    static final long MIN_TURN_MS = 3_000;

    /** A turn lasts this many times as long as it took to put the last VM to sleep. */
    private static final int TURN_FACTOR = 4;

    private static final long GROWTH_BYTES = 256 << 10;
    private static final long GROWING_MS = 1_000;

    /** How long the memory of a woken VM stays set aside for it. */
    private static final long REGROWTH_MS = 3_000;

    private static final Comparator<Guest> VICTIMS =
            Comparator.comparingInt(Guest::priority).thenComparingLong(guest -> -guest.bytes());

    /** An action to perform. {@code vm} is empty for the host's own caches. */
    record Step(Action action, String vm) {}

    /** What the core remembers of a VM. */
    private static final class History {
        /** Its size when it last grew or shrank. A sleeping VM keeps the value. */
        long bytes;

        long growingUntilMs = Long.MIN_VALUE;
        long regrowsUntilMs = Long.MIN_VALUE;
        long promisedBytes;
        boolean inflated;

        /** The run in which its balloon was last deflated. A migrated or restored VM may arrive with an inflated one. */
        Long deflatedSinceMs;
    }

    private final Map<String, History> histories = new HashMap<>();
    private final Map<Step, Long> startedMs = new HashMap<>();
    private final Map<Step, Long> notBeforeMs = new HashMap<>();
    private final Map<Action, Long> firstTriedMs = new EnumMap<>(Action.class);
    private String shortage = "";
    private boolean critical;

    /** If no VM can sleep, this one may exceed the node's memory. Otherwise the paused VMs would wait for each other. */
    private String exempt = "";

    private long turnMs = MIN_TURN_MS;
    private long nextTurnMs = Long.MIN_VALUE;

    // The input and the result of the current update.
    private long nowMs;
    private List<Limit> limits;
    private List<Guest> guests;
    private List<Step> steps;

    /** Returns why the host refuses new VMs, or an empty text. */
    String shortage() {
        return shortage;
    }

    /** Returns how much memory a starting VM may take at once, as of the last update; negative if none may start. */
    long availableBytes() {
        return Limit.above(binding(), Limit.CRITICAL) < 0
                ? -1
                : Limit.above(limits.stream().filter(Limit::kills).toList(), Limit.CRITICAL);
    }

    /** Returns the steps to start. Each must be reported to {@link #finished}. */
    List<Step> update(long atMs, List<Limit> hostLimits, List<Guest> hostGuests) {
        nowMs = atMs;
        limits = hostLimits;
        guests = hostGuests;
        steps = new ArrayList<>();
        remember();
        updateShortage();
        pauseGrowing();
        if (Limit.above(limits, Limit.SHORT) < 0) {
            relieve();
        } else if (any(Guest.State.WAITING)) {
            move();
        }
        resume();
        if (shortage.isEmpty()) {
            deflate();
        }
        return steps;
    }

    /**
     * Responds to a critical shortage at the kernel's limits while a measurement is unfinished. Returns the steps that
     * pause new guests, and those that were growing at the last update.
     */
    List<Step> pauseUnmeasured(List<Limit> kernelLimits, List<Guest> hostGuests) {
        limits = kernelLimits;
        guests = hostGuests;
        steps = new ArrayList<>();
        critical = true;
        remember();
        pauseGrowing();
        return steps;
    }

    void finished(long atMs, Step step, boolean succeeded) {
        long tookMs = atMs - startedMs.remove(step);
        Action action = step.action();
        notBeforeMs.put(step, atMs + (succeeded ? action.repeatMs : action.retryMs));
        History history = histories.getOrDefault(step.vm(), new History());
        if (action == Action.SLEEP && succeeded) {
            turnMs = Math.max(MIN_TURN_MS, TURN_FACTOR * tookMs);
            nextTurnMs = atMs + turnMs;
        } else if (action == Action.INFLATE || (action == Action.DEFLATE && !succeeded)) {
            history.inflated = succeeded;
            history.deflatedSinceMs = null;
        }
    }

    private void remember() {
        notBeforeMs.values().removeIf(atMs -> atMs <= nowMs);
        histories
                .keySet()
                .retainAll(Stream.concat(
                                guests.stream().map(Guest::name),
                                startedMs.keySet().stream().map(Step::vm))
                        .collect(Collectors.toSet()));
        // A guest that starts during a critical shortage could use up the margin before two measurements show its
        // growth. The guests of a restarted node are unknown too, but they are not new.
        boolean newGuestsGrow = critical && !histories.isEmpty();
        for (Guest guest : guests) {
            boolean isNew = !histories.containsKey(guest.name());
            History history = histories.computeIfAbsent(guest.name(), first -> new History());
            if (isNew && newGuestsGrow) {
                history.growingUntilMs = nowMs + GROWING_MS;
            }
            long change = guest.bytes() - history.bytes;
            if (change >= GROWTH_BYTES) {
                history.growingUntilMs = history.bytes > 0 ? nowMs + GROWING_MS : history.growingUntilMs;
                history.bytes = guest.bytes();
            } else if (change < 0 && guest.bytes() > 0 && !isFallingAsleep(guest)) {
                history.bytes = guest.bytes();
            }
        }
    }

    private void updateShortage() {
        Optional<Limit> exceeded =
                limits.stream().filter(limit -> limit.above(Limit.SHORT) < 0).findFirst();
        if (exceeded.isPresent()) {
            shortage = exceeded.get().shortage();
        } else if (any(Guest.State.PAUSED)
                || any(Guest.State.WAITING)
                || count(Action.SLEEP) + count(Action.WAKE) > 0) {
            shortage = shortage.isEmpty() && !any(Guest.State.WAITING) ? "" : "VMs are waiting for memory";
        } else if (Limit.above(limits, Limit.RELIEVED) >= 0) {
            shortage = "";
            firstTriedMs.clear();
        }
    }

    /** The last VM that is awake may use all of the node's memory, since holding it would help no other VM. */
    private List<Limit> binding() {
        long awake = awake().count();
        return limits.stream().filter(limit -> limit.kills() || awake > 1).toList();
    }

    private void pauseGrowing() {
        critical = Limit.above(binding(), Limit.CRITICAL) < 0;
        if (!critical || awake().noneMatch(guest -> guest.name().equals(exempt))) {
            exempt = "";
        }
        if (critical) {
            Predicate<Guest> grows = guest -> nowMs < history(guest).growingUntilMs && !isExempt(guest);
            start(
                    Action.THROTTLE,
                    guests.stream()
                            .filter(guest -> (grows.test(guest)
                                            && (guest.state() == Guest.State.RUNNING
                                                    || guest.state() == Guest.State.MIGRATING))
                                    || startedMs.containsKey(new Step(Action.PAUSE, guest.name()))));
            start(Action.PAUSE, in(Guest.State.RUNNING).filter(grows));
        }
    }

    private boolean isExempt(Guest guest) {
        return guest.name().equals(exempt)
                && limits.stream().noneMatch(limit -> limit.kills() && limit.above(Limit.SHORT) < 0);
    }

    private void relieve() {
        start(new Step(Action.DROP_HOST_CACHES, ""));
        if (awaits(Action.DROP_HOST_CACHES)) {
            return;
        }
        start(Action.DROP_GUEST_CACHE, victims());
        if (awaits(Action.DROP_GUEST_CACHE)) {
            return;
        }
        start(Action.INFLATE, victims().filter(guest -> !history(guest).inflated));
        if (awaits(Action.INFLATE)) {
            return;
        }
        move();
        if (awaits(Action.MOVE)
                || sleepOne(Action.SLEEP_IDLE, victims().filter(guest -> nowMs >= history(guest).growingUntilMs))
                || count(Action.SLEEP_IDLE) > 0) {
            return;
        }
        if (any(Guest.State.PAUSED) || Limit.above(binding(), Limit.CRITICAL) < 0) {
            if (awaits(Action.PAUSE)) {
                return;
            }
            sleepOne(Action.SLEEP, awake());
            if (count(Action.SLEEP) == 0 && exempt.isEmpty()) {
                exempt = in(Guest.State.PAUSED)
                        .min(Comparator.comparingLong(Guest::sinceMs))
                        .map(Guest::name)
                        .orElse("");
            }
        }
    }

    /** A migration needs memory itself. */
    private void move() {
        if (!any(Guest.State.MIGRATING) && Limit.above(limits, Limit.CRITICAL) >= 0) {
            start(Action.MOVE, victims());
        }
    }

    /** Returns whether a remedy is in progress, and still has time. */
    private boolean awaits(Action action) {
        boolean busy = count(action) > 0 || (action == Action.MOVE && any(Guest.State.MIGRATING));
        long patienceMs = Limit.above(limits, Limit.CRITICAL) < 0 ? CRITICAL_PATIENCE_MS : PATIENCE_MS;
        return busy && nowMs - firstTriedMs.computeIfAbsent(action, first -> nowMs) < patienceMs;
    }

    /** Returns whether a VM is now put to sleep. None is if those that are falling asleep will free enough. */
    private boolean sleepOne(Action action, Stream<Guest> candidates) {
        long freeing = startedMs.keySet().stream()
                .filter(step -> step.action() == Action.SLEEP || step.action() == Action.SLEEP_IDLE)
                .mapToLong(step -> histories.get(step.vm()).bytes)
                .sum();
        return Limit.above(binding(), Limit.SHORT) < -freeing
                && !start(
                                action,
                                candidates
                                        .sorted(VICTIMS)
                                        .filter(guest -> allows(action, guest))
                                        .limit(1))
                        .isEmpty();
    }

    private void resume() {
        if (count(Action.SLEEP) + count(Action.SLEEP_IDLE) > 0) {
            return;
        }
        // If no remedy is left, paused VMs continue as soon as that is safe.
        boolean safe = Limit.above(binding(), exempt.isEmpty() ? Limit.SHORT : Limit.CRITICAL) >= 0;
        start(Action.UNPAUSE, in(Guest.State.PAUSED).filter(guest -> safe || isExempt(guest)));
        if (!any(Guest.State.PAUSED)) {
            wake();
        }
    }

    private void wake() {
        long spare = Limit.above(limits, Limit.RELIEVED)
                - histories.values().stream()
                        .filter(history -> nowMs < history.regrowsUntilMs)
                        .mapToLong(history -> history.promisedBytes)
                        .sum();
        boolean safe = Limit.above(binding(), Limit.CRITICAL) >= 0;
        Guest.State first = any(Guest.State.WAITING) ? Guest.State.WAITING : Guest.State.IDLE_ASLEEP;
        for (Guest guest :
                in(first).sorted(Comparator.comparingLong(Guest::sinceMs)).toList()) {
            History history = history(guest);
            boolean itsTurn = first == Guest.State.WAITING && safe && nowMs >= nextTurnMs;
            if ((itsTurn || history.bytes <= spare) && start(new Step(Action.WAKE, guest.name()))) {
                spare -= history.bytes;
                history.promisedBytes = history.bytes;
                history.regrowsUntilMs = nowMs + REGROWTH_MS;
                nextTurnMs = itsTurn ? nowMs + turnMs : nextTurnMs;
            }
        }
    }

    private void deflate() {
        for (Guest guest : start(
                Action.DEFLATE,
                in(Guest.State.RUNNING)
                        .filter(each -> !Objects.equals(history(each).deflatedSinceMs, each.sinceMs())))) {
            history(guest).deflatedSinceMs = guest.sinceMs();
            history(guest).inflated = false;
        }
    }

    private List<Guest> start(Action action, Stream<Guest> candidates) {
        List<Guest> chosen = candidates
                .filter(guest -> allows(action, guest))
                .limit(action.atOnce - count(action))
                .toList();
        chosen.forEach(guest -> start(new Step(action, guest.name())));
        return chosen;
    }

    private boolean start(Step step) {
        boolean starts = isDue(step) && count(step.action()) < step.action().atOnce;
        if (starts) {
            startedMs.put(step, nowMs);
            steps.add(step);
        }
        return starts;
    }

    private boolean allows(Action action, Guest guest) {
        return guest.possible().contains(action) && isDue(new Step(action, guest.name()));
    }

    private boolean isDue(Step step) {
        return !startedMs.containsKey(step) && !notBeforeMs.containsKey(step);
    }

    private long count(Action action) {
        return startedMs.keySet().stream()
                .filter(step -> step.action() == action)
                .count();
    }

    private boolean isFallingAsleep(Guest guest) {
        return startedMs.containsKey(new Step(Action.SLEEP, guest.name()))
                || startedMs.containsKey(new Step(Action.SLEEP_IDLE, guest.name()));
    }

    private Stream<Guest> in(Guest.State state) {
        return guests.stream().filter(guest -> guest.state() == state && !isFallingAsleep(guest));
    }

    private Stream<Guest> awake() {
        return Stream.concat(in(Guest.State.RUNNING), in(Guest.State.PAUSED));
    }

    private Stream<Guest> victims() {
        return in(Guest.State.RUNNING)
                .filter(guest -> !startedMs.containsKey(new Step(Action.PAUSE, guest.name())))
                .sorted(VICTIMS);
    }

    private boolean any(Guest.State state) {
        return in(state).findAny().isPresent();
    }

    private History history(Guest guest) {
        return histories.get(guest.name());
    }
}
