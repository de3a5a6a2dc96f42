package dev.stardust.chaos.jvm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import dev.stardust.chaos.Operator;
import java.util.List;
import java.util.concurrent.Future;
import java.util.stream.StreamSupport;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Checks which VMs start again after {@code node shutdown}. */
@Tag("soak")
class JvmShutdownTest extends OnThreeHosts {
    /** The test guest ignores the power button. */
    private static final String RUN_DEAF = "run -d -m 32MiB --args rate_mibs=0 --name deaf";

    private Operator third;

    @BeforeEach
    void selectHost() {
        third = user.at("node-3");
    }

    @Test
    void readyStartsTheStoppedVmsButNoneThatTheUserStoppedOrThatHadRm() throws Exception {
        closeOtherHosts();
        run("paused", "--restart never");
        run("once", "--rm");
        run("unwanted", "--restart always --durability local");
        user.out(RUN_DEAF);
        user.out("pause paused");
        assertEquals(
                "shut down: once, paused, unwanted\nkilled after the timeout: deaf\nno VM runs on this host\n",
                third.out("node shutdown --timeout 20s"));
        assertTrue(user.of("paused", "reason").contains("its host was shut down"), user.of("paused", "reason"));
        assertEquals("no VM runs on this host\n", third.out("node shutdown"));
        user.out("stop unwanted");
        user.out("node ready node-3");
        assertKeptItsData("paused");
        user.await("/vms/deaf", "state", "running");
        assertEquals("stopped", user.of("unwanted", "state"));
        user.type("inspect once").refused(3, "once");
    }

    @Test
    void aDrainByTheUserOutlastsTheReboot() throws Exception {
        closeOtherHosts();
        run("plain", "--restart never");
        user.out("drain node-3");
        third.out("node shutdown");
        cluster.stopNode("node-3");
        cluster.startNode("node-3");
        assertKeptItsData("plain");
        assertTrue(isDrained());
    }

    @Test
    void anInterruptedCommandContinuesUntilReadyCancelsIt() throws Exception {
        closeOtherHosts();
        run("plain", "--restart never");
        user.out(RUN_DEAF);
        ProcessBuilder command = new ProcessBuilder(Cli.command(List.of(), "node", "shutdown"));
        command.environment().putAll(Cli.of(cluster, third.at()).environment());
        Process interrupted = command.start();
        try {
            user.await("/vms/plain", "reason", "a restart follows");
        } finally {
            External.kill(interrupted);
        }
        user.type("start plain").refused(6, "its host is shutting down");
        user.out("node ready node-3");
        assertKeptItsData("plain");
        assertFalse(isDrained());

        Future<Cli.Answer> cancelled = inBackground(() -> third.type("node shutdown"));
        user.await("/vms/plain", "reason", "a restart follows");
        user.out("node ready node-3");
        cancelled.get().refused(4, "cancelled with 'stardust node ready'");
        assertKeptItsData("plain");
        assertEquals("running", user.of("deaf", "state"));
    }

    /** Makes new VMs run on node-3, and keeps them there. */
    private void closeOtherHosts() throws Exception {
        user.out("drain node-1");
        user.out("drain node-2");
    }

    private boolean isDrained() {
        return StreamSupport.stream(user.get("/nodes").spliterator(), false)
                .anyMatch(host -> host.path("name").asText().equals("node-3")
                        && host.path("reason").asText().contains("drain"));
    }

    private void run(String vm, String options) throws Exception {
        user.out(RUN + vm + " " + options + " app");
        shell(vm, "echo unflushed >/note");
    }

    private void assertKeptItsData(String vm) throws Exception {
        assertEquals("unflushed\n", shell(vm, "cat /note"));
    }
}
