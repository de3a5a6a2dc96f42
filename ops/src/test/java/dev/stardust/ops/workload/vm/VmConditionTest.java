package dev.stardust.ops.workload.vm;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.RunView;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class VmConditionTest {
    private static final long BEGAN_MS = 1_000;

    private static VmCondition.Kind judge(String deployment, VmView view, long afterS) {
        VmSpec spec =
                DeploymentSpec.parse("f", "{name: app, vms: [{name: v}]}").vms().get(0);
        VmEntry entry = VmEntry.of(spec, ResolvedSpec.of(spec, ClusterState.EMPTY, null), deployment, "");
        return VmCondition.of(entry, view, BEGAN_MS + afterS * 1_000).kind();
    }

    private static VmView view(String state, Integer exitCode, int restarts) {
        return new VmView("v", state, "", 1, BEGAN_MS, "", 0, "", GuestView.NONE, exitCode, false, restarts);
    }

    @ParameterizedTest
    @CsvSource({
        "1, 2, 29, RESTARTED", "1, 2, 30, UP", "1, 9000, 30, UP",
        "2, 2, 29, CRASHED", "2, 2, 30, UP", "2, 50, 99, CRASHED",
        "5, 200, 399, RESTARTED", "5, 200, 400, UP", "5, 590, 600, UP"
    })
    void aRestartedVmRecoversByOutlastingItsLastRun(int restarts, long ranS, long upS, VmCondition.Kind expected) {
        RunView run = new RunView(BEGAN_MS, null, new RunView.Crash("code 1", ranS * 1_000, 1), restarts);
        assertEquals(expected, judge("app", view("running", null, restarts).withRun(run), upS));
    }

    @ParameterizedTest
    @CsvSource({
        "app, stopped, 0, , 0, CRASHED",
        "'', stopped, 0, , 0, COMPLETED",
        "'', stopped, 1, , 0, CRASHED",
        "app, stopping, 1, , 0, CRASHED",
        "app, ended, , , 0, CRASHED",
        "app, stopped, 137, REQUEST, 0, STOPPED",
        "app, stopped, , DRAIN, 0, UNAVAILABLE",
        "app, stopped, , SHUTDOWN, 0, UNAVAILABLE",
        "app, stopped, , MOVE, 299, STARTING",
        "app, stopped, , MOVE, 300, UNAVAILABLE",
        "app, starting, , , 300, UNAVAILABLE"
    })
    void onlyAnUnrequestedExitIsACrash(
            String deployment,
            String state,
            Integer code,
            StopCause.Kind stop,
            long afterS,
            VmCondition.Kind expected) {
        VmView view = view(state, code, 0).withRun(new RunView(BEGAN_MS, stop, null, 0));
        assertEquals(expected, judge(deployment, view, afterS));
    }

    @ParameterizedTest
    @CsvSource({"running, 339, STARTING", "running, 340, UNHEALTHY", "starting, 340, UNAVAILABLE"})
    void aServiceIsDownIfItIsNotReadyAfterFiveMinutesAndTheTimeOfItsCheck(
            String state, long afterS, VmCondition.Kind expected) {
        String check = "health: {command: ['true'], startPeriodS: 10, retries: 2, intervalS: 10, timeoutS: 5}";
        VmSpec spec = DeploymentSpec.parse("f", "{name: app, vms: [{name: v, image: linux, " + check + "}]}")
                .vms()
                .get(0);
        ResolvedSpec resolved = ResolvedSpec.builder()
                .name("v")
                .memoryMib(32)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .workload(spec.workload())
                .build();

        VmCondition condition =
                VmCondition.of(VmEntry.of(spec, resolved, "app", ""), view(state, null, 0), BEGAN_MS + afterS * 1_000);

        assertEquals(expected, condition.kind());
        assertEquals(afterS < 340 ? "is starting" : "has not become ready within 340 s", condition.why());
    }

    @ParameterizedTest
    @CsvSource({"stopped, , STOPPED", "stopped, 1, CRASHED", "ended, , CRASHED", "running, , UP"})
    void theReportOfAnOldNodeIsJudgedByItsExitCode(String state, Integer code, VmCondition.Kind expected) {
        assertEquals(expected, judge("app", view(state, code, 0), 0));
    }
}
