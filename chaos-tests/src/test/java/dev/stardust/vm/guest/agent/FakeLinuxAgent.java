package dev.stardust.vm.guest.agent;

import dev.stardust.chaos.fake.FakeLinux;
import dev.stardust.chaos.fake.Script;
import dev.stardust.cluster.background.Background;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The guest's side of the agent protocol (docs/internals/formats-agent.md), for {@link FakeLinux}. */
public final class FakeLinuxAgent implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(FakeLinuxAgent.class);
    private static final int SHUT_DOWN = 2;
    private static final int FREEZE = 4;
    private static final int START_WORKLOAD = 8;
    private static final int WORKLOAD_STATUS = 9;
    private static final int MOUNT_VOLUME = 10;

    /** Metrics, clock, thaw, identity, ping, settings, addresses, hold and release, which change nothing in the fake. */
    private static final Set<Integer> ACKNOWLEDGED = Set.of(1, 3, 5, 6, 7, 11, 12, 13, 14, 15);

    private static final int PID = 100;

    private final Path socket;
    private final ServerSocketChannel listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    private final Queue<Request> requests = new ConcurrentLinkedQueue<>();
    private final Map<Request, Script> streams = new HashMap<>();
    private volatile SocketChannel connection;

    private record Request(SocketChannel from, AgentFrame frame) {
        void send(int type, byte[] payload) {
            try {
                from.write(ByteBuffer.wrap(new AgentFrame(type, frame.stream(), payload).encode()));
            } catch (IOException e) {
                LOG.debug("the node has disconnected", e);
            }
        }

        void fail(String text) {
            send(
                    AgentFrame.FAILED,
                    new AgentFields().add(AgentFields.TEXT, text).payload());
        }
    }

    public FakeLinuxAgent(Path socket) throws IOException {
        this.socket = socket;
        listener.bind(UnixDomainSocketAddress.of(socket));
        Background.shared().run("fake-agent", this::receive);
    }

    private void receive() {
        while (listener.isOpen()) {
            try (SocketChannel channel = listener.accept()) {
                connection = channel;
                AgentFrame.Reader reader = new AgentFrame.Reader(channel);
                for (AgentFrame frame = reader.read(); frame != null; frame = reader.read()) {
                    requests.add(new Request(channel, frame));
                }
            } catch (IOException e) {
                LOG.debug("the connection has closed", e);
            }
        }
    }

    /** Handles the queued requests and runs their commands. Only a running guest calls this, so a paused one is silent. */
    public void serve(FakeLinux guest) throws IOException {
        while (!requests.isEmpty()) {
            handle(requests.element(), guest);
            requests.remove();
        }
        for (Request request : List.copyOf(streams.keySet())) {
            Script script = streams.get(request);
            guest.advance(script);
            script.exitCode().ifPresent(code -> {
                if (!script.output().isEmpty()) {
                    request.send(AgentFrame.OUTPUT, script.output().getBytes(StandardCharsets.UTF_8));
                }
                request.send(
                        AgentFrame.EXIT,
                        new AgentFields().add(AgentFields.CODE, code).payload());
                streams.remove(request);
            });
        }
    }

    private void handle(Request request, FakeLinux guest) throws IOException {
        AgentFrame frame = request.frame();
        switch (frame.type()) {
            case AgentFrame.HELLO -> {
                streams.clear();
                request.send(AgentFrame.HELLO_REPLY, frame.payload());
            }
            case AgentFrame.EXEC -> open(request, guest.spawn(arguments(frame)));
            case AgentFrame.ATTACH ->
                guest.workload()
                        .ifPresentOrElse(script -> open(request, script), () -> request.fail("there is no workload"));
            case AgentFrame.CALL -> call(request, guest);
            case AgentFrame.CLOSE -> streams.keySet().removeIf(open -> open.frame().stream() == frame.stream());
            case AgentFrame.CREDIT, AgentFrame.DATA, AgentFrame.END -> {}
            default -> request.fail("the fake agent does not support frame type " + frame.type());
        }
    }

    private void open(Request request, Script script) {
        streams.put(request, script);
        request.send(
                AgentFrame.OPENED, new AgentFields().add(AgentFields.PID, PID).payload());
    }

    private static void call(Request request, FakeLinux guest) throws IOException {
        List<AgentFields.Field> fields = AgentFields.parse(request.frame().payload());
        int operation = (int) AgentFields.number(fields, AgentFields.OPERATION);
        AgentFields response = new AgentFields().add(AgentFields.PID, PID);
        boolean done = true;
        switch (operation) {
            case SHUT_DOWN -> guest.shutDown(AgentFields.number(fields, AgentFields.CODE) == 1);
            case FREEZE -> guest.sync();
            case START_WORKLOAD -> guest.startWorkload(arguments(request.frame()));
            case WORKLOAD_STATUS ->
                guest.workload()
                        .map(Script::exitCode)
                        .ifPresentOrElse(
                                exit -> response.add(AgentFields.NAME, exit.isPresent() ? "exited" : "running")
                                        .add(AgentFields.CODE, exit.orElse(0)),
                                () -> response.add(AgentFields.NAME, "none"));
            case MOUNT_VOLUME ->
                done = guest.mount(
                        AgentFields.text(fields, AgentFields.NAME), AgentFields.text(fields, AgentFields.PATH));
            default -> done = ACKNOWLEDGED.contains(operation);
        }
        if (done) {
            request.send(AgentFrame.DONE, response.payload());
        } else {
            request.fail("the fake agent cannot perform operation " + operation);
        }
    }

    private static List<String> arguments(AgentFrame frame) throws IOException {
        return AgentFields.parse(frame.payload()).stream()
                .filter(field -> field.tag() == AgentFields.ARGUMENT)
                .map(AgentFields.Field::text)
                .toList();
    }

    @Override
    public void close() throws IOException {
        listener.close();
        if (connection != null) {
            connection.close();
        }
        Files.deleteIfExists(socket);
    }
}
