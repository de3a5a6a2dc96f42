package dev.stardust.scheduler.deploy;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.Update;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

final class HealthGateTest {
    private final HealthGate gate = new HealthGate(
            new Update(1, 5, 20, true, false),
            ResolvedSpec.builder()
                    .name("vm")
                    .memoryMib(64)
                    .cpus(Cpus.ONE)
                    .boot(Boot.TEST_GUEST)
                    .disks(List.of())
                    .networks(List.of())
                    .extras(MachineOptions.NONE)
                    .hypervisor(Hypervisor.AUTO)
                    .build(),
            0,
            0);

    private Optional<Boolean> verdict(VmState state, String health, int restarts, long atS) {
        return gate.observe(
                        new VmView(
                                "vm",
                                state.label(),
                                "",
                                1,
                                0,
                                "",
                                0,
                                "",
                                new GuestView(true, health),
                                null,
                                true,
                                restarts),
                        1_000 * atS)
                .map(VmReply::ok);
    }

    @Test
    void passesAfterContinuousHealthyPeriod() {
        assertEquals(Optional.empty(), verdict(VmState.RUNNING, "", 0, 1));
        assertEquals(Optional.empty(), gate.observe(null, 4_000));
        assertEquals(Optional.empty(), verdict(VmState.RUNNING, "", 0, 18));
        assertEquals(Optional.empty(), verdict(VmState.RUNNING, "", 0, 22));
        assertEquals(Optional.of(true), verdict(VmState.RUNNING, "", 0, 23));
    }

    @Test
    void failureDoesNotPromiseARestart() {
        VmView down = new VmView(
                "vm",
                VmState.ENDED.label(),
                "exit code 3; restart 1 follows after 1 s",
                1,
                0,
                "",
                0,
                "",
                null,
                3,
                true,
                0,
                null,
                ReasonCode.RESTART_PENDING,
                null);

        assertEquals(
                "it exited: exit code 3", gate.observe(down, 0).orElseThrow().message());
    }

    @Test
    void failsOnExitFailedHealthCheckOrTimeout() {
        assertEquals(Optional.of(false), verdict(VmState.ENDED, "", 0, 1));
        assertEquals(Optional.of(false), verdict(VmState.RUNNING, "", 1, 1));
        assertEquals(Optional.of(false), verdict(VmState.RUNNING, "unhealthy", 0, 1));
        assertEquals(Optional.empty(), verdict(VmState.STARTING, "", 0, 19));
        assertEquals(Optional.of(false), verdict(VmState.STARTING, "", 0, 20));
    }
}
