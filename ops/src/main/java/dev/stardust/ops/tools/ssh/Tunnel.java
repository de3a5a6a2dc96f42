package dev.stardust.ops.tools.ssh;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.tools.copy.Pieces;
import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Carries many TCP connections through one session with a guest, so that a connection costs no process in the guest, no
 * session on its host and no audit record. Thread-safe.
 */
final class Tunnel implements Relay {
    private static final int BATCH_BYTES = 1 << 20;

    private final GuestStream stream;
    private final AgentSessions agent;
    private final Consumer<String> warnings;
    private final Pieces toGuest = new Pieces(false);
    private final Queue<Integer> freeSlots = new ConcurrentLinkedQueue<>(
            IntStream.range(0, TunnelFrame.SLOTS).boxed().toList());
    private final Map<Integer, TunnelConnection> connections = new ConcurrentHashMap<>();
    private final CompletableFuture<String> lost = new CompletableFuture<>();

    Tunnel(GuestStream stream, AgentSessions agent, Consumer<String> warnings) {
        this.stream = stream;
        this.agent = agent;
        this.warnings = warnings;
        Background.shared().run("port-forward", this::send);
        Background.shared().run("port-forward", this::receive);
    }

    @Override
    public int maxConnections() {
        return TunnelFrame.SLOTS;
    }

    @Override
    public CompletionStage<String> lost() {
        return lost;
    }

    @Override
    public void relay(Socket client, int guestPort) throws IOException {
        int slot = freeSlots.remove();
        TunnelConnection connection = new TunnelConnection(client, slot, toGuest);
        connections.put(slot, connection);
        try {
            if (lost.isDone()) {
                connection.closed();
            }
            connection.run(guestPort);
        } finally {
            connections.remove(slot);
            freeSlots.add(slot);
        }
    }

    private void send() {
        try {
            for (byte[] batch = toGuest.take(BATCH_BYTES); batch != null; batch = toGuest.take(BATCH_BYTES)) {
                stream.session().write(batch);
            }
        } catch (IOException e) {
            fail(e.getMessage());
            stream.close();
        }
    }

    private void receive() {
        try {
            for (TunnelFrame frame = TunnelFrame.read(stream.input());
                    frame != null;
                    frame = TunnelFrame.read(stream.input())) {
                if (frame.type() == TunnelFrame.REFUSED) {
                    warnings.accept(agent.explain(new String(frame.payload(), StandardCharsets.UTF_8)));
                }
                TunnelConnection connection = connections.get(frame.slot());
                if (connection != null) {
                    connection.receive(frame);
                }
            }
            fail(stream.awaitExit());
        } catch (IOException e) {
            fail(agent.explain(e.getMessage()));
            stream.close();
        }
    }

    private void fail(String why) {
        lost.complete(why);
        toGuest.drop();
        connections.values().forEach(TunnelConnection::closed);
    }
}
