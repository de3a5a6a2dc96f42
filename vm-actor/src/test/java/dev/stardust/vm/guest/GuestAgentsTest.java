package dev.stardust.vm.guest;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.vm.guest.agent.FakeAgent;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.HealthCheck;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.ResolvedSpec;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests the agent connections against a fake guest agent. */
@Timeout(60)
public class GuestAgentsTest {
    private volatile boolean started;
    private static final long LIMIT_S = 20;

    @TempDir
    Path data;

    private final BlockingQueue<GuestView> views = new LinkedBlockingQueue<>();
    private final BlockingQueue<String> ends = new LinkedBlockingQueue<>();
    private GuestServices guests;
    private Path directory;

    @BeforeEach
    void open() throws Exception {
        directory = Files.createDirectories(data.resolve("vms").resolve("web"));
        guests = new GuestServices(
                data,
                vm -> CompletableFuture.completedStage(null),
                () -> TimeUnit.NANOSECONDS.toMillis(System.nanoTime()));
        guests.agents().setListener(new GuestAgents.Listener() {
            @Override
            public void statusChanged(String vm, GuestStatus view) {
                if (view.started() == started) { // The start of the command changes neither readiness nor health.
                    views.add(new GuestView(view.ready(), view.health()));
                }
                started = view.started();
            }

            @Override
            public void commandEnded(String vm, String reason, int code) {
                ends.add(code + " " + reason);
            }
        });
    }

    @AfterEach
    void close() {
        guests.close();
    }

    public static ResolvedSpec spec(Workload workload) {
        ImageLinux linux =
                workload == null ? null : new ImageLinux(null, null, null, "/dev/vda", "ext4", ImageBoot.AGENT, "");
        return ResolvedSpec.builder()
                .name("web")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .hypervisor(Hypervisor.AUTO)
                .linux(linux)
                .workload(workload)
                .build();
    }

    private static Workload workload(Map<String, String> secrets, HealthCheck health) {
        return Workload.builder()
                .command(List.of("serve"))
                .secrets(secrets)
                .health(health)
                .build();
    }

    private <T> T next(BlockingQueue<T> queue) throws InterruptedException {
        T next = queue.poll(LIMIT_S, TimeUnit.SECONDS);
        assertTrue(next != null, "nothing came");
        return next;
    }

    @Test
    void startsCommandWithSecretsAndReportsExit() throws Exception {
        Path secret = Files.writeString(data.resolve("key"), "hidden");
        guests.agents()
                .vmRunning("web", spec(workload(Map.of("key", secret.toString()), null)), GuestAddresses.NONE, false);
        Thread.sleep(300); // The guest boots.
        try (FakeAgent agent = new FakeAgent(directory.resolve(AgentConnector.PORT))) {
            assertEquals(new GuestView(true, ""), next(views));
            eventually("it is followed", () -> agent.asked().contains("attach"));
            assertEquals(List.of("set time", "limit memory", "status", "start serve", "attach"), agent.asked());
            assertEquals(Map.of("key", "hidden"), agent.secrets());
            for (int i = 0; i < 100; i++) {
                agent.write("x".repeat(1_000)); // Output without an attached client must not block the command.
            }
            agent.end(3);
            assertEquals("3 the command exited with code 3", next(ends));
        }
    }

    @Test
    void reconnectsWithoutStartingCommandTwice() throws Exception {
        try (FakeAgent agent = new FakeAgent(directory.resolve(AgentConnector.PORT))) {
            guests.agents().vmRunning("web", spec(workload(Map.of(), null)), GuestAddresses.NONE, false);
            assertEquals(new GuestView(true, ""), next(views));
            eventually("it is followed", () -> agent.asked().contains("attach"));
            agent.hangUp();
            assertEquals(new GuestView(false, ""), next(views));
            assertEquals(new GuestView(true, ""), next(views));
            eventually("it is followed again", () -> agent.asked().lastIndexOf("attach") > 4);
            assertEquals(
                    List.of(
                            "set time",
                            "limit memory",
                            "status",
                            "start serve",
                            "attach",
                            "set time",
                            "limit memory",
                            "status",
                            "attach"),
                    agent.asked());
            agent.end(0);
            assertEquals("0 the command exited with code 0", next(ends));
        }
    }

    @Test
    void aShutdownWaitsForTheAgentOnlyIfTheGuestHasBooted() throws Exception {
        ResolvedSpec spec = spec(workload(Map.of(), null));
        guests.agents().vmStarting("web");
        guests.agents().vmRunning("web", spec, GuestAddresses.NONE, false);
        Future<Void> refused = guests.agents().shutDown("web", null).toCompletableFuture();
        assertEquals(
                "no guest agent responds in VM web",
                assertThrows(ExecutionException.class, () -> refused.get(LIMIT_S, TimeUnit.SECONDS))
                        .getCause()
                        .getMessage());
        guests.agents().vmStopped("web", "it has migrated");

        guests.agents().vmRunning("web", spec, GuestAddresses.NONE, false);
        Future<Void> asked = guests.agents().shutDown("web", null).toCompletableFuture();
        try (FakeAgent agent = new FakeAgent(directory.resolve(AgentConnector.PORT))) {
            asked.get(LIMIT_S, TimeUnit.SECONDS);
            assertTrue(agent.asked().contains("shut down"));
        }
    }

    @Test
    void aShutdownWaitsForTheAgentOfARestoredGuest() throws Exception {
        ObjectNode stored = JsonMappers.STRICT.valueToTree(spec(workload(Map.of(), null)));
        stored.put("base", "s").put("memory", "aa").put("state", "bb").put("itself", true);
        guests.agents().vmStarting("web");
        guests.agents().vmRunning("web", Json.read(stored.toString(), ResolvedSpec.class), GuestAddresses.NONE, false);
        Future<Void> asked = guests.agents().shutDown("web", null).toCompletableFuture();
        try (FakeAgent agent = new FakeAgent(directory.resolve(AgentConnector.PORT))) {
            asked.get(LIMIT_S, TimeUnit.SECONDS);
            assertTrue(agent.asked().contains("shut down"));
        }
    }

    @Test
    void missingCommandExitsWith127() throws Exception {
        try (FakeAgent agent = new FakeAgent(directory.resolve(AgentConnector.PORT))) {
            agent.refuse(2);
            var waiting = guests.agents().agent("web", true, 20_000).toCompletableFuture();
            guests.agents().vmRunning("web", spec(workload(Map.of(), null)), GuestAddresses.NONE, false);
            assertEquals("127 refused", next(ends));
            ExecutionException told =
                    assertThrows(ExecutionException.class, () -> waiting.get(LIMIT_S, TimeUnit.SECONDS));
            assertEquals(127, ((CommandException) told.getCause()).code());
        }
    }

    @Test
    void missingSecretStopsVm() throws Exception {
        try (FakeAgent agent = new FakeAgent(directory.resolve(AgentConnector.PORT))) {
            guests.agents()
                    .vmRunning("web", spec(workload(Map.of("key", "/no/such/file"), null)), GuestAddresses.NONE, false);
            String end = next(ends);
            assertTrue(end.startsWith("125 cannot start the command: cannot read secret key (/no/such/file)"), end);
            assertEquals(-1, agent.asked().indexOf("start serve"));
        }
    }

    @Test
    void runsHealthCheckAndReportsResult() throws Exception {
        try (FakeAgent agent = new FakeAgent(directory.resolve(AgentConnector.PORT))) {
            guests.agents()
                    .vmRunning(
                            "web",
                            spec(workload(Map.of(), new HealthCheck(List.of("check"), 1, 5, 1))),
                            GuestAddresses.NONE,
                            false);
            assertEquals(new GuestView(false, "starting"), next(views));
            assertEquals(new GuestView(true, "starting"), next(views));
            assertEquals(new GuestView(true, "healthy"), next(views));
            assertTrue(agent.asked().contains("exec check"), agent.asked().toString());
        }
    }

    @Test
    void runsHealthCommandLikeWorkloadAndBuiltInProbeAsRoot() {
        Function<String, GuestCommand> check = program -> HealthChecks.command(Workload.builder()
                .command(List.of("serve"))
                .variables(Map.of("V", "1"))
                .folder("/app")
                .user("www")
                .terminal(true)
                .input(true)
                .health(new HealthCheck(List.of(program), 1, 5, 1))
                .build());
        assertEquals(
                new GuestCommand(List.of("check"), Map.of("V", "1"), "/app", "www", null, false), check.apply("check"));
        assertEquals(GuestCommand.of(HealthCheck.BUILT_IN), check.apply(HealthCheck.BUILT_IN));
    }

    @Test
    void connectsToAgentOverVsock() throws Exception {
        Path agentSide = data.resolve("agent");
        Path socket = directory.resolve(AgentConnector.VSOCK);
        try (FakeAgent agent = new FakeAgent(agentSide);
                ServerSocketChannel vsock = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            vsock.bind(UnixDomainSocketAddress.of(socket));
            guests.agents().vmRunning("web", spec(null), GuestAddresses.NONE, false);
            // The guest refuses while it boots.
            vsock.accept().close();
            try (SocketChannel host = vsock.accept();
                    SocketChannel guest = SocketChannel.open(UnixDomainSocketAddress.of(agentSide))) {
                ByteBuffer asked = ByteBuffer.allocate("CONNECT 5252\n".length());
                while (asked.hasRemaining() && host.read(asked) >= 0) {
                    // Read the whole request.
                }
                assertEquals("CONNECT 5252\n", new String(asked.array(), StandardCharsets.US_ASCII));
                host.write(ByteBuffer.wrap("OK 1024\n".getBytes(StandardCharsets.US_ASCII)));
                Thread there = pump(host, guest);
                Thread back = pump(guest, host);
                assertEquals(new GuestView(true, ""), next(views));
                eventually("its clock is set", () -> agent.asked().contains("set time"));
                guests.agents().shutDown("web", null).toCompletableFuture().get(LIMIT_S, TimeUnit.SECONDS);
                assertEquals(List.of("set time", "shut down"), agent.asked());
                guests.agents().vmStopped("web", "stopped");
                there.join();
                back.join();
            }
        }
    }

    private static Thread pump(SocketChannel from, SocketChannel to) {
        Thread pump = new Thread(() -> {
            ByteBuffer buffer = ByteBuffer.allocate(4096);
            try {
                while (from.read(buffer) >= 0) {
                    buffer.flip();
                    while (buffer.hasRemaining()) {
                        to.write(buffer);
                    }
                    buffer.clear();
                }
                to.shutdownOutput();
            } catch (java.io.IOException e) {
                // The peer has closed the connection.
            }
        });
        pump.start();
        return pump;
    }

    @Test
    void reportsMissingAgentAndReasonForStop() throws Exception {
        guests.agents().vmRunning("web", spec(null), GuestAddresses.NONE, false);
        ExecutionException none = assertThrows(ExecutionException.class, () -> guests.agents()
                .agent("web", false, 20_000)
                .toCompletableFuture()
                .get(LIMIT_S, TimeUnit.SECONDS));
        assertTrue(none.getMessage().contains("VM web has no guest agent"), none.getMessage());
        var waiting = guests.agents().agent("other", true, 20_000).toCompletableFuture();
        guests.agents().vmStopped("other", "VM other is failed: no memory");
        ExecutionException ended = assertThrows(ExecutionException.class, () -> waiting.get(LIMIT_S, TimeUnit.SECONDS));
        assertTrue(ended.getMessage().contains("no memory"), ended.getMessage());
        ExecutionException late = assertThrows(ExecutionException.class, () -> guests.agents()
                .agent("nobody", false, 50)
                .toCompletableFuture()
                .get(LIMIT_S, TimeUnit.SECONDS));
        assertTrue(late.getMessage().contains("does not respond"), late.getMessage());
    }
}
