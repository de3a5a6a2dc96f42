package dev.stardust.vm.guest;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.libc.ListeningSockets;
import dev.stardust.vm.guest.agent.TestAgent;
import dev.stardust.vm.spec.Workload;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests the sessions that a host recreates after a migration, against the real guest agent. */
@Timeout(60)
class ResumedSessionsTest {
    private static final long WAIT_MS = 20_000;
    private static final int SIGKILL = 9;

    @TempDir
    Path data;

    private final CompletableFuture<Integer> exitCode = new CompletableFuture<>();
    private GuestServices guests;
    private Process agent;

    @BeforeEach
    void startMainCommand() throws Exception {
        Path socket =
                Files.createDirectories(data.resolve("vms").resolve("web")).resolve(AgentConnector.PORT);
        agent = new ProcessBuilder(TestAgent.copy(data).toString(), "--unix", socket.toString())
                .redirectErrorStream(true)
                .redirectOutput(data.resolve("agent.log").toFile())
                .start();
        guests = new GuestServices(
                data,
                vm -> CompletableFuture.completedStage(null),
                () -> TimeUnit.NANOSECONDS.toMillis(System.nanoTime()));
        guests.agents().setListener(new GuestAgents.Listener() {
            @Override
            public void statusChanged(String vm, GuestStatus view) {}

            @Override
            public void commandEnded(String vm, String reason, int code) {
                exitCode.complete(code);
            }
        });
        eventually("the agent listens", () -> ListeningSockets.has(socket));
        Workload main = Workload.builder().command(List.of("sleep", "1000")).build();
        guests.agents().vmRunning("web", GuestAgentsTest.spec(main), GuestAddresses.NONE, false);
    }

    @AfterEach
    void stop() {
        guests.close();
        agent.descendants().forEach(ProcessHandle::destroyForcibly);
        agent.destroyForcibly();
        agent.onExit().join();
    }

    private void attachAndPark(int count) throws Exception {
        GuestSessions sessions = guests.sessions();
        await(guests.agents().agent("web", true, WAIT_MS));
        for (int i = 0; i < count; i++) {
            sessions.attach("web", "s" + i, WAIT_MS);
        }
        await(sessions.migrations().park("web"));
        eventually("the sessions are parked", () -> !sessions.hasOpen("web"));
    }

    @Test
    void deliversASignalWhoseSenderLeavesBeforeTheSessionHasResumed() throws Exception {
        attachAndPark(1);
        GuestSession session = GuestSession.parked(new SessionKey("s0", true));
        assertEquals(new ExecEvent.Accepted(0), await(session.put(new ExecInput(new byte[0], false, SIGKILL, 0, 0))));
        assertTrue(session.close());
        session.begin(guests.agents().agent("web", false, WAIT_MS));
        assertEquals(128 + SIGKILL, await(exitCode));
    }

    @Test
    void oneGuestCannotFillTheSessionTable() throws Exception {
        attachAndPark(65);
        SessionMigrations migrations = guests.sessions().migrations();
        migrations.settled("web");
        await(migrations.resumed("web"));
        assertEquals(64, guests.sessions().of("web").size());
    }
}
