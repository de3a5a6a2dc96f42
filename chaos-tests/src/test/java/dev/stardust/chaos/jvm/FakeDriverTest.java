package dev.stardust.chaos.jvm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Runs the {@link DriverContract} on fake guests, and checks the faults that only they can play. */
class FakeDriverTest extends OnThreeHosts {
    @Test
    void fakeGuestsKeepTheContract() throws Exception {
        DriverContract contract = new DriverContract(user, "hypervisor: qemu", JvmCluster.LINUX);
        contract.checkLinux();
        contract.checkTestGuest();
    }

    @Test
    @Tag("soak")
    void aGuestThatBootsTooSlowlyMissesTheDeadlineOfAnUpdate() throws Exception {
        String file = "name: slow\nupdate: {healthyS: 0, deadlineS: %d, rollback: false}\nvms: [{" + VM
                + "name: web, cmdline: boot_ms=%d}]";
        user.with("deploy", file.formatted(120, 200)).ok();

        Cli.Answer late = user.with("deploy", file.formatted(2, 9_999_000));

        assertTrue(late.err().contains("did not become healthy within 2 s"), late::toString);
    }

    @Test
    @Tag("soak")
    void aKilledWorkerLosesOnlyUnflushedFiles() throws Exception {
        user.out(RUN + "db --restart on-failure app");
        shell("db", "echo flushed >/note; sync; echo unflushed >/note");

        cluster.killWorker("db");

        user.await("/vms/db", "restarts", "1");
        assertEquals("flushed\n", shell("db", "cat /note"));
    }
}
