package dev.stardust.chaos.linux;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Kills the QEMU, the worker or the node of a Linux guest, and checks the outcome. */
@Tag("linux-portable")
@Timeout(240)
@ExtendWith(PortableNodes.Pair.class)
@Tag("soak")
class PortableFaultTest {
    private static final int SOON_MS = 10_000;

    private static PortableNodes pair;

    @BeforeAll
    static void nodes(PortableNodes given) {
        pair = given;
    }

    private static void start(String vm, Member host) throws Exception {
        pair.run(sleeper(vm, host)).ok();
        pair.awaitReady(vm);
    }

    private static void startOnQemu(String vm, Member host) throws Exception {
        pair.runOnQemu(sleeper(vm, host)).ok();
        pair.awaitReady(vm);
    }

    private static String[] sleeper(String vm, Member host) {
        return new String[] {
            "-d", "--name", vm, "--host", host.name(), "--memory", "128MiB", "busybox", "sleep", "100000"
        };
    }

    private static void awaitFailed(String vm) {
        LocalCluster.await(
                vm + " has failed",
                SOON_MS,
                () -> pair.vm(vm).path("state").asText().equals("failed"));
    }

    @Test
    void killedQemuIsReportedAndItsVmCanRestart() throws Exception {
        startOnQemu("victim", pair.first());
        startOnQemu("bystander", pair.first());
        assertEquals(pair.vm("victim").path("workerPid"), pair.vm("bystander").path("workerPid"));
        pair.qemu("victim").destroyForcibly();
        awaitFailed("victim");
        assertEquals("untouched\n", pair.shell("bystander", "echo untouched"));
        String shown = pair.cli().run("inspect", "bystander").ok().out();
        assertTrue(shown.contains("guest.bytes=") && shown.contains("hypervisor.bytes="), shown);
        pair.remove("bystander");
        JsonNode told = pair.cli().run("inspect", "-o", "json", "victim").json();
        assertTrue(told.path("reason").asText().contains("QEMU"), told::toString);
        assertTrue(told.path("reason").asText().contains("9"), told::toString);
        String listed = pair.cli().run("ps").ok().out();
        assertTrue(listed.lines().anyMatch(line -> line.contains("victim") && line.contains("failed")), listed);
        pair.cli().run("start", "victim").ok();
        pair.awaitReady("victim");
        assertEquals("again\n", pair.shell("victim", "echo again"));
        pair.remove("victim");
    }

    @Test
    void aWorkerThatIsKilledLeavesNoQemu() throws Exception {
        startOnQemu("orphan", pair.first());
        ProcessHandle qemu = pair.qemu("orphan");
        ProcessHandle.of(pair.vm("orphan").path("workerPid").asLong())
                .orElseThrow()
                .destroyForcibly();
        qemu.onExit().get(SOON_MS, TimeUnit.MILLISECONDS);
        awaitFailed("orphan");
        assertFalse(pair.vm("orphan").path("reason").asText().isEmpty(), "the failed VM has no reason");
        pair.remove("orphan");
    }

    @Test
    void killedNodeFindsItsGuestsRunningAfterARestart() throws Exception {
        Member host = pair.second();
        start("survivor", host);
        pair.shell("survivor", "echo kept >/run/kept");
        long process = pair.guestProcess("survivor").pid();
        LocalCluster.killNode(host);
        assertTrue(ProcessHandle.of(process).orElseThrow().isAlive(), "the guest exited when its node was killed");
        pair.nodes().start(host);
        pair.nodes().awaitState(host, "member", PortableNodes.LIMIT_MS);
        pair.awaitState("survivor", "running");
        pair.awaitReady("survivor");
        assertEquals(process, pair.guestProcess("survivor").pid());
        assertEquals("kept\n", pair.shell("survivor", "cat /run/kept"));
        pair.remove("survivor");
        if (PortableNodes.ON_QEMU) { // A worker stays for other VMs.
            assertFalse(ProcessHandle.of(process).map(ProcessHandle::isAlive).orElse(false), "QEMU outlived its VM");
        }
    }
}
