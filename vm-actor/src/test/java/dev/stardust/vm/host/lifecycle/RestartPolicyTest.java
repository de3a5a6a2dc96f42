package dev.stardust.vm.host.lifecycle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.PolicySource;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class RestartPolicyTest {
    private static final String BOOT = "this boot";
    private static final ResolvedSpec SPEC = ResolvedSpec.builder()
            .name("vm")
            .memoryMib(64)
            .cpus(Cpus.ONE)
            .boot(Boot.TEST_GUEST)
            .disks(List.of())
            .hypervisor(Hypervisor.AUTO)
            .build();
    private static final VmRecord FAILED = VmRecord.of("vm", SPEC, 1, VmState.FAILED, "");
    private static final VmRecord DONE =
            VmRecord.of("vm", SPEC, 1, VmState.ENDED, "").withExitCode(0);

    private static RunPolicy rules(RunPolicy.Restart restart, int tries) {
        return RunPolicy.builder()
                .restart(restart)
                .tries(tries)
                .from(RunPolicy.Origin.IMAGE)
                .build();
    }

    private static List<RunPolicy.Restart> startedBy(VmRecord vm) {
        return Stream.of(RunPolicy.Restart.values())
                .filter(one -> RestartPolicy.delayMs(rules(one, 0), vm, BOOT).isPresent())
                .toList();
    }

    @Test
    void eachPolicyRestartsMatchingVms() {
        List<RunPolicy.Restart> all =
                List.of(RunPolicy.Restart.ON_FAILURE, RunPolicy.Restart.UNLESS_STOPPED, RunPolicy.Restart.ALWAYS);
        assertEquals(all, startedBy(FAILED));
        assertEquals(all, startedBy(DONE.withExitCode(1)));
        assertEquals(all.subList(1, 3), startedBy(DONE));
        assertEquals(List.of(), startedBy(FAILED.withRestartState(BOOT, 0)));
        assertEquals(List.of(RunPolicy.Restart.ALWAYS), startedBy(DONE.withRestartState("an earlier boot", 0)));
    }

    @Test
    void aDrainDoesNotCountAsAStopByTheUser() {
        VmRecord drained = DONE.withRestartState(BOOT, 0).withStopCause(StopCause.drainOf("a"));
        assertEquals(List.of(RunPolicy.Restart.UNLESS_STOPPED, RunPolicy.Restart.ALWAYS), startedBy(drained));
    }

    @Test
    void aVmThatWasStoppedForAHostShutdownStartsUnderEveryPolicy() {
        for (String boot : List.of(BOOT, "an earlier boot")) {
            VmRecord stopped = DONE.withRestartState(boot, 0).withStopCause(StopCause.HOST_SHUTDOWN);
            assertEquals(List.of(RunPolicy.Restart.values()), startedBy(stopped));
        }
    }

    @Test
    void aVmThatHasYieldedToAJobStartsOnlyAfterAReboot() {
        VmRecord yielded = DONE.withStopCause(StopCause.YIELDED_TO_JOB);

        assertEquals(List.of(), startedBy(yielded.withRestartState(BOOT, 0)));
        assertEquals(
                List.of(RunPolicy.Restart.ON_FAILURE, RunPolicy.Restart.UNLESS_STOPPED, RunPolicy.Restart.ALWAYS),
                startedBy(yielded.withRestartState("an earlier boot", 0)));
    }

    @Test
    void aVmThatHasYieldedToAJobCanFailOverUntilAUserStopsIt() {
        RestartTracker tracker = new RestartTracker(PolicySource.NONE);
        VmRecord stopping = tracker.stopped(VmRecord.of("vm", SPEC, 1, VmState.RUNNING, ""), StopCause.YIELDED_TO_JOB);
        VmRecord yielded = DONE.withRestartState(stopping.stoppedIn(), 0).withStopCause(stopping.stopCause());
        Predicate<VmRecord> isToRun =
                vm -> tracker.view(vm, vm.state(), 0, null, "", null).toRun();

        assertTrue(isToRun.test(stopping));
        assertTrue(isToRun.test(yielded));
        assertFalse(isToRun.test(tracker.stopped(yielded, StopCause.requestedBy("alice"))));
        assertFalse(isToRun.test(tracker.stopped(DONE, StopCause.YIELDED_TO_JOB)));
    }

    @Test
    void aStopByTheUserOutlastsAHostShutdown() {
        assertTrue(StopCause.requestedBy("alice").outlasts(StopCause.HOST_SHUTDOWN));
        assertFalse(StopCause.HOST_SHUTDOWN.outlasts(StopCause.requestedBy("alice")));
    }

    @Test
    void aVmThatItsDeploymentDroppedStaysStoppedAfterAReboot() {
        assertEquals(
                List.of(),
                startedBy(DONE.withRestartState("an earlier boot", 0).withStopCause(StopCause.droppedFrom("shop"))));
    }

    @Test
    void delayDoublesUpToOneMinute() {
        assertEquals(
                List.of(1L, 2L, 32L, 60L, 60L),
                Stream.of(0, 1, 5, 6, 1_000)
                        .map(n -> RestartPolicy.delayMs(
                                                rules(RunPolicy.Restart.ALWAYS, 0),
                                                FAILED.withRestartState(null, n),
                                                BOOT)
                                        .orElseThrow()
                                / 1_000)
                        .toList());
    }

    @Test
    void givesUpAfterRetryLimit() {
        RunPolicy twice = rules(RunPolicy.Restart.ON_FAILURE, 2);
        assertEquals(
                "restart 2 follows after 2 s", RestartPolicy.describe(twice, FAILED.withRestartState(null, 1), BOOT));
        assertEquals("gave up after 2 restarts", RestartPolicy.describe(twice, FAILED.withRestartState(null, 2), BOOT));
    }

    @Test
    void restartAfterDrainKeepsThePhraseThatTheCliMatches() {
        VmRecord drained = DONE.withRestartState(BOOT, 0).withStopCause(StopCause.drainOf("a"));
        assertEquals(
                "a restart follows after 'stardust node ready'",
                RestartPolicy.describe(rules(RunPolicy.Restart.ALWAYS, 0), drained, BOOT));
    }
}
