package dev.stardust.ops.cli.guest;

import static dev.stardust.testing.Eventually.eventually;

import dev.stardust.hypervisor.libc.ListeningSockets;
import dev.stardust.ops.api.ApiServer;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.root.CliRun;
import dev.stardust.ops.resource.DeploymentSnapshots;
import dev.stardust.ops.resource.Guests;
import dev.stardust.ops.resource.Guests.Input;
import dev.stardust.ops.resource.Guests.Order;
import dev.stardust.ops.resource.Guests.Output;
import dev.stardust.vm.boot.initramfs.Initramfs;
import dev.stardust.vm.guest.agent.Execution;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.guest.agent.OutputListener;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** A mock node that serves the exec API with the real guest agent, which runs as a local process instead of in a VM. */
final class AgentServer implements AutoCloseable {
    private static final byte[] NOTHING = {};
    private static final String TOKEN = "secret";

    private final Map<String, Session> sessions = new ConcurrentHashMap<>();
    private final Process process;
    private final GuestAgent agent;
    private final ApiServer server;
    private final String address;
    private final Path token;

    /** A running command and its queued output. */
    private static final class Session implements OutputListener {
        private final BlockingQueue<Output> written = new LinkedBlockingQueue<>();
        private Execution execution;

        @Override
        public void output(byte[] bytes) {
            written.add(new Output(bytes, false, 0, true, false, 0, ""));
        }

        @Override
        public void errors(byte[] bytes) {
            written.add(new Output(bytes, true, 0, true, false, 0, ""));
        }

        Output next() {
            try {
                Output next = written.poll(1, TimeUnit.SECONDS);
                if (next != null && !next.ended()) {
                    execution.consumed(next.data().length);
                }
                return next == null ? new Output(NOTHING, false, 0, true, false, 0, "") : next;
            } catch (InterruptedException e) {
                throw new IllegalStateException(e);
            }
        }
    }

    AgentServer(Path directory) throws Exception {
        Path socket = directory.resolve("agent.sock");
        Path program = Files.write(directory.resolve("stardust-agent"), Initramfs.agent());
        Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwxr-xr-x"));
        process = new ProcessBuilder(program.toString(), "--unix", socket.toString())
                .inheritIO()
                .start();
        eventually("the agent listens", () -> ListeningSockets.has(socket));
        SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX);
        channel.connect(UnixDomainSocketAddress.of(socket));
        agent = GuestAgent.connect(channel, "test", 20_000)
                .toCompletableFuture()
                .get();
        server = new ApiServer(
                new Routes()
                        .on(
                                DeploymentSnapshots.LIST,
                                call -> CompletableFuture.completedStage(new DeploymentSnapshots.Snapshot[0]))
                        .on(Guests.BEGIN, call -> begin(call.body()))
                        .on(Guests.INPUT, this::input)
                        .on(
                                Guests.OUTPUT,
                                call -> CompletableFuture.supplyAsync(sessions.get(call.word("session"))::next)),
                TOKEN);
        int port = LocalCluster.freePortBase(1);
        server.start("127.0.0.1", port);
        address = "127.0.0.1:" + port;
        token = Files.writeString(directory.resolve("token"), TOKEN);
    }

    private CompletionStage<Output> begin(Order order) {
        Session session = new Session();
        sessions.put(order.session(), session);
        GuestCommand command = GuestCommand.of(order.command().toArray(String[]::new));
        return agent.start(order.stdin() ? command.withInput() : command, session)
                .thenApply(execution -> {
                    session.execution = execution;
                    execution
                            .exit()
                            .thenAccept(status ->
                                    session.written.add(new Output(NOTHING, false, 0, true, true, status.code(), "")));
                    return new Output(NOTHING, false, 0, true, false, 0, "");
                });
    }

    private CompletionStage<Output> input(Call<Input> call) {
        Execution execution = sessions.get(call.word("session")).execution;
        Input input = call.body();
        int taken = input.input() == null ? 0 : input.input().length;
        if (taken > 0) {
            execution.write(input.input());
        }
        if (input.end()) {
            execution.endInput();
        }
        if (input.leave()) {
            execution.kill();
        }
        return CompletableFuture.completedFuture(new Output(NOTHING, false, taken, true, false, 0, ""));
    }

    /** Runs a CLI command against this server. */
    CliRun run(String... words) {
        String[] all = java.util.Arrays.copyOf(words, words.length + 4);
        all[words.length] = "--node";
        all[words.length + 1] = address;
        all[words.length + 2] = "--token-file";
        all[words.length + 3] = token.toString();
        return CliRun.of(all);
    }

    @Override
    public void close() {
        server.close();
        agent.close();
        process.descendants().forEach(ProcessHandle::destroyForcibly);
        process.destroyForcibly();
        process.onExit().join();
    }
}
