package dev.stardust.chaos.lab;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class LabConsoleTest {
    private final LabConsole console = new LabConsole(List.of("one", "two"));

    private void lines(String... lines) {
        for (String line : lines) {
            console.add(line);
        }
    }

    @Test
    void aCaseHasTheLinesBetweenItsMarkers() {
        lines("boot", "case one begin", "| why", "case one FAILED 5 ms: because", "case two begin", "case two ok 7 ms");
        assertTrue(console.isComplete());
        assertEquals(
                List.of(
                        new Verdict("one", false, "5 ms: because", List.of("| why")),
                        new Verdict("two", true, "7 ms", List.of())),
                console.verdicts("unused"));
    }

    @Test
    void unfinishedCaseFailsAndShowsItsOutput() {
        lines("boot", "case one begin", "| a", "panic");
        assertFalse(console.isComplete());
        List<Verdict> verdicts = console.verdicts("killed");
        assertEquals(
                new Verdict("one", false, "the case did not finish: killed", List.of("| a", "panic")), verdicts.get(0));
        assertEquals(
                new Verdict("two", false, "the case did not start: killed", List.of("boot", "| a", "panic")),
                verdicts.get(1));
    }

    @Test
    void firstVerdictWins() {
        lines("case one begin", "case one FAILED 1 ms: bad", "case one ok 2 ms");
        assertFalse(console.verdicts("").get(0).ok());
    }

    @Test
    void keepAliveLinesAreCountedButNotShown() {
        lines("case one begin", LabConsole.ALIVE + "\r", "| why", "case one FAILED 5 ms: because");
        assertEquals(4, console.lineCount());
        assertEquals(
                new Verdict("one", false, "5 ms: because", List.of("| why")),
                console.verdicts("").get(0));
        assertFalse(console.isUnfinished("one"));
        assertTrue(console.isUnfinished("two"));
    }

    @Test
    void aLabHangsWhenItIsSilentForLong() {
        LabWatchdog watch = new LabWatchdog(console, false);
        lines("SeaBIOS");
        assertFalse(watch.shouldKill(Duration.ofSeconds(1)));
        assertFalse(watch.shouldKill(Duration.ofSeconds(90)));
        lines(LabConsole.ALIVE, "soft lockup");
        assertFalse(watch.shouldKill(Duration.ofSeconds(91)));
        assertFalse(watch.shouldKill(Duration.ofSeconds(181)));
        assertFalse(watch.hung());
        assertTrue(watch.shouldKill(Duration.ofSeconds(182)));
        assertTrue(watch.hung());
    }

    @Test
    void sleepingLabIsWokenPeriodically() {
        LabWatchdog watch = new LabWatchdog(console, false);
        lines("lab: up after 4 s");
        assertFalse(watch.shouldKill(Duration.ofSeconds(5)));
        assertEquals("", watch.wake(Duration.ofSeconds(25)));
        assertEquals("\n", watch.wake(Duration.ofSeconds(26)));
        assertEquals("", watch.wake(Duration.ofSeconds(30)));
        assertEquals("\n", watch.wake(Duration.ofSeconds(31)));
        lines("", "\r");
        assertFalse(watch.shouldKill(Duration.ofSeconds(32)));
        assertEquals("\n", watch.wake(Duration.ofSeconds(36)), "its echo is no word of the program");
        lines(LabConsole.ALIVE);
        assertFalse(watch.shouldKill(Duration.ofSeconds(37)));
        assertEquals("", watch.wake(Duration.ofSeconds(42)));
    }

    @Test
    void softLockupMarksAMultiCpuLabAsHung() {
        LabWatchdog watch = new LabWatchdog(console, true);
        lines("soft lockup");
        assertTrue(watch.shouldKill(Duration.ofSeconds(1)));
    }

    @Test
    void finishedLabIsNotConsideredHung() {
        LabWatchdog watch = new LabWatchdog(console, true);
        lines("soft lockup", "case one ok 1 ms", "case two ok 1 ms");
        assertFalse(watch.shouldKill(Duration.ofSeconds(200)));
    }

    @Test
    void softLockupOfTheLabIsDetected() {
        assertFalse(console.kernelFailed());
        lines("[   61.5] watchdog: BUG: soft lockup - CPU#1 stuck for 22s! [vcpu1-two:312]\r");
        assertTrue(console.kernelFailed());
    }

    @Test
    void labPanicIsDetectedButGuestPanicIsNot() {
        lines("| one: [    3.1] Kernel panic - not syncing: sysrq triggered crash");
        assertFalse(console.kernelFailed());
        lines("[  124.4] Kernel panic - not syncing: corrupted stack end detected inside scheduler");
        assertTrue(console.kernelFailed());
    }

    @Test
    void onlyKvmExitErrorsCountAsEmulationFaults() {
        assertTrue(new Verdict("a", false, "reason=KVM_EXIT_SHUTDOWN (triple fault)", List.of()).hasGuestCrashed());
        assertTrue(new Verdict("a", false, "reason=KVM_EXIT_INTERNAL_ERROR (suberror 1)", List.of()).hasGuestCrashed());
        assertFalse(new Verdict("a", true, "ended by KVM_EXIT_SHUTDOWN as it should", List.of()).hasGuestCrashed());
        assertFalse(new Verdict("a", false, "the disk holds something else", List.of()).hasGuestCrashed());
    }

    @Test
    void aGuestThatRunsAndDoesNothingIsStuck() {
        String stuck = "120 ms: the VM did not stop within the case's time, or the guest was inactive for a"
                + " minute; the machine:" + " MachineStatus[phase=RUNNING, reason=]";
        assertTrue(new Verdict("a", false, stuck, List.of()).isStuck());
        assertFalse(new Verdict("a", true, stuck, List.of()).isStuck());
        assertFalse(new Verdict("a", false, stuck.replace("RUNNING", "FAILED"), List.of()).isStuck());
        assertFalse(new Verdict("a", false, "the disk holds something else", List.of()).isStuck());
    }
}
