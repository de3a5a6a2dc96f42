package dev.stardust.scheduler.deploy;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.scheduler.TestCluster;
import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.VmEntry;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class CrashGateTest {
    private static VmView running(Boolean resumed) {
        GuestView guest = new GuestView(true, "", true, null, resumed);
        return new VmView("vm", "running", "", 1, 0, "", 0, "", guest, null, true, 0);
    }

    @Test
    void watchesACommandThatHasStartedButNotOneThatContinues() {
        VmEntry vm = TestCluster.mounting(TestCluster.entry("vm", 64), "data", false);
        VmEntry linux = vm.with(vm.spec().toBuilder()
                .linux(new ImageLinux(null, null, null, "/dev/vda", "ext4", "agent", ""))
                .build());
        Optional<VmReply> passed = Optional.of(VmReply.done("vm"));

        CrashGate started = CrashGate.afterStart(linux);
        assertEquals(Optional.empty(), started.observe(running(null), 0));
        assertEquals(passed, started.observe(running(null), StartGate.SETTLE.toMillis()));
        assertEquals(passed, CrashGate.afterStart(linux).observe(running(true), 0));
    }

    @ParameterizedTest
    @CsvSource({
        "stopped, requested by ann; the command exited with code 143, 143, true",
        "stopped, requested through the API; the command exited with code 143, 143, true",
        "stopped, the command exited with code 143, 143, false",
        "failed, its worker has died, , false"
    })
    void aRequestedStopOnAHostOfTheLastReleaseIsNoCrash(String state, String reason, Integer code, boolean passes) {
        VmView view = new VmView("vm", state, reason, 1, 0, "", 0, "", GuestView.NONE, code, false, 0);
        assertEquals(
                Optional.of(passes),
                CrashGate.afterStart(TestCluster.entry("vm", 64))
                        .observe(view, 0)
                        .map(VmReply::ok));
    }
}
