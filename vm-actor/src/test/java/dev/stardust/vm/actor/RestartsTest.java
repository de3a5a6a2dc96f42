package dev.stardust.vm.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.spec.Rules;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class RestartsTest {
    private static final String BOOT = "this boot";
    private static final VmRecord FAILED = VmRecord.of("vm", null, 1, VmState.FAILED, "");
    private static final VmRecord DONE =
            VmRecord.of("vm", null, 1, VmState.ENDED, "").withExitCode(0);

    private static Rules rules(Rules.Restart restart, int tries) {
        return new Rules(restart, tries, Rules.Origin.IMAGE, false, 0, Map.of(), Map.of(), null, false);
    }

    private static List<Rules.Restart> startedBy(VmRecord vm) {
        return Stream.of(Rules.Restart.values())
                .filter(one -> Restarts.delayMs(rules(one, 0), vm, BOOT).isPresent())
                .toList();
    }

    @Test
    void eachPolicyStartsWhatItNames() {
        List<Rules.Restart> all = List.of(Rules.Restart.ON_FAILURE, Rules.Restart.UNLESS_STOPPED, Rules.Restart.ALWAYS);
        assertEquals(all, startedBy(FAILED));
        assertEquals(all, startedBy(DONE.withExitCode(1)));
        assertEquals(all.subList(1, 3), startedBy(DONE));
        assertEquals(List.of(), startedBy(FAILED.wanted(BOOT, 0)));
        assertEquals(List.of(Rules.Restart.ALWAYS), startedBy(DONE.wanted("an earlier boot", 0)));
    }

    @Test
    void aDrainDoesNotCountAsAStopByTheUser() {
        VmRecord drained = DONE.wanted(BOOT, 0).because(StopCause.drainOf("a"));
        assertEquals(List.of(Rules.Restart.UNLESS_STOPPED, Rules.Restart.ALWAYS), startedBy(drained));
    }

    @Test
    void aVmThatItsDeploymentDroppedStaysStoppedAfterAReboot() {
        assertEquals(List.of(), startedBy(DONE.wanted("an earlier boot", 0).because(StopCause.droppedFrom("shop"))));
    }

    @Test
    void theWaitDoublesUpToAMinute() {
        assertEquals(
                List.of(1L, 2L, 32L, 60L, 60L),
                Stream.of(0, 1, 5, 6, 1_000)
                        .map(n -> Restarts.delayMs(rules(Rules.Restart.ALWAYS, 0), FAILED.wanted(null, n), BOOT)
                                        .orElseThrow()
                                / 1_000)
                        .toList());
    }

    @Test
    void afterItsTriesAVmIsGivenUp() {
        Rules twice = rules(Rules.Restart.ON_FAILURE, 2);
        assertEquals("restart 2 follows after 2 s", Restarts.words(twice, FAILED.wanted(null, 1), BOOT));
        assertEquals("given up after 2 restarts", Restarts.words(twice, FAILED.wanted(null, 2), BOOT));
    }
}
