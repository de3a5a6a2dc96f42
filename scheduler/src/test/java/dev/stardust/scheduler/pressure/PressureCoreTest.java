package dev.stardust.scheduler.pressure;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.memory.SystemMemory;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** The node has 1,000 MiB, so it is short above 900 MiB and critically short above 950 MiB. */
class PressureCoreTest {
    private static final Set<Action> BUSY = EnumSet.of(Action.THROTTLE, Action.PAUSE, Action.UNPAUSE, Action.SLEEP);

    private final PressureCore core = new PressureCore();
    private final Map<String, Guest> guests = new TreeMap<>();
    private final List<PressureCore.Step> pending = new ArrayList<>();
    private long nowMs;
    private long machineFreeMib = 4_096;

    private void set(String name, Guest.State state, long mib, Set<Action> possible) {
        guests.put(name, new Guest(name, state, 0, mib << 20, name.equals("important") ? 1 : 0, possible));
    }

    private void running(String name, long mib) {
        set(name, Guest.State.RUNNING, mib, BUSY);
    }

    /** Returns the new steps, without finishing the earlier ones. */
    private String update() {
        long used = guests.values().stream().mapToLong(Guest::bytes).sum();
        List<Limit> limits = List.of(machine(), Limit.ofNode(1_000L << 20, used));
        return started(core.update(++nowMs, limits, List.copyOf(guests.values())));
    }

    private Limit machine() {
        return Limit.of(new SystemMemory.Limit("the machine", 4L << 30, machineFreeMib << 20));
    }

    private String started(List<PressureCore.Step> steps) {
        pending.addAll(steps);
        return steps.stream()
                .map(step -> (step.action() + " " + step.vm()).strip())
                .collect(Collectors.joining(", "));
    }

    private String next(boolean succeeded) {
        pending.forEach(step -> core.finished(nowMs, step, succeeded));
        pending.clear();
        return update();
    }

    private String next() {
        return next(true);
    }

    @Test
    void remediesGoFromMildToHardAndAreUndone() {
        set("a", Guest.State.RUNNING, 300, EnumSet.allOf(Action.class));
        running("b", 620);
        assertEquals("DROP_HOST_CACHES", next());
        assertEquals("the node has used over 900 of its 1000 MiB", core.shortage());
        assertEquals("DROP_GUEST_CACHE a", next());
        assertEquals("", update(), "the remedy is still at work");
        assertEquals("INFLATE a", next());
        assertEquals("MOVE a", next());
        assertEquals("SLEEP_IDLE a", next(false));
        set("a", Guest.State.IDLE_ASLEEP, 0, BUSY);
        nowMs += 60_000;
        assertEquals("", next(), "it would cause the same shortage");
        assertEquals("", core.shortage());
        running("b", 100);
        assertEquals("WAKE a", next());
        set("a", Guest.State.RUNNING, 300, EnumSet.allOf(Action.class));
        assertEquals("DEFLATE a", next());
        assertEquals("", next());
    }

    @Test
    void aGuestThatHangsDelaysTheNextRemedyOnlyBriefly() {
        set("a", Guest.State.RUNNING, 300, EnumSet.of(Action.DROP_GUEST_CACHE));
        running("b", 680);
        next();
        assertEquals("DROP_GUEST_CACHE a", next());
        nowMs += PressureCore.CRITICAL_PATIENCE_MS;
        assertEquals("SLEEP b", update());
    }

    @Test
    void busyGuestsKeepRunningUntilTheShortageIsCritical() {
        running("a", 400);
        running("b", 510);
        next();
        running("a", 430);
        assertEquals("", next());
    }

    private void growUntilPaused() {
        running("a", 100);
        running("b", 100);
        running("important", 500);
        assertEquals("", next());
        running("a", 260);
        running("b", 220);
        assertEquals("THROTTLE a, THROTTLE b, PAUSE a, PAUSE b, DROP_HOST_CACHES", next());
        assertTrue(core.availableBytes() < 0);
        set("a", Guest.State.PAUSED, 260, BUSY);
        set("b", Guest.State.PAUSED, 220, BUSY);
        assertEquals("SLEEP a", next());
        assertEquals("", update(), "one VM frees enough");
    }

    @Test
    void growingGuestsArePausedAndThenTakeTurns() {
        growUntilPaused();
        set("a", Guest.State.WAITING, 0, BUSY);
        assertEquals("UNPAUSE b", next());
        running("b", 220);
        assertEquals("", next());
        assertEquals("VMs are waiting for memory", core.shortage());
        nowMs += PressureCore.MIN_TURN_MS;
        assertEquals("WAKE a", next());
    }

    @Test
    void guestThatStartsDuringACriticalShortageIsPausedBeforeItIsMeasured() {
        growUntilPaused();
        running("late", 0);
        assertEquals("THROTTLE late, PAUSE late", update());
    }

    @Test
    void growingGuestsArePausedWhileAMeasurementIsUnfinished() {
        running("a", 100);
        running("steady", 100);
        next();
        running("a", 200);
        assertEquals("", next());
        machineFreeMib = 100;
        List.of("a", "late", "steady").forEach(name -> running(name, 0));
        assertEquals(
                "THROTTLE a, THROTTLE late, PAUSE a, PAUSE late",
                started(core.pauseUnmeasured(List.of(machine()), List.copyOf(guests.values()))));
        running("steady", 100);
        assertEquals("DROP_HOST_CACHES", update(), "the missing measurement did not look like growth");
    }

    @Test
    void aRestartedNodeDoesNotTakeItsGuestsForNewOnes() {
        machineFreeMib = 100;
        running("a", 0);
        running("b", 0);
        assertEquals("", started(core.pauseUnmeasured(List.of(machine()), List.copyOf(guests.values()))));
        assertEquals("DROP_HOST_CACHES", update());
    }

    @Test
    void ifNoVmCanSleepOneContinuesUntilTheMachineIsShort() {
        growUntilPaused();
        assertEquals("SLEEP b", next(false));
        assertEquals("SLEEP important", next(false));
        assertEquals("UNPAUSE a", next(false));
        running("a", 400);
        assertEquals("", next());
        machineFreeMib = 100;
        assertEquals("THROTTLE a, PAUSE a", next());
    }

    @Test
    void theOnlyVmMayFillTheNodeButNotTheMachine() {
        running("a", 960);
        next();
        running("a", 990);
        assertEquals("", next());
        machineFreeMib = 100;
        assertEquals("THROTTLE a, PAUSE a", next());
    }

    @Test
    void aRestartedNodeResumesTheVmsThatItHeld() {
        set("a", Guest.State.PAUSED, 100, BUSY);
        set("b", Guest.State.WAITING, 0, BUSY);
        assertEquals("UNPAUSE a", next());
        running("a", 100);
        assertEquals("WAKE b", next());
    }
}
