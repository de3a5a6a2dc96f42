package dev.stardust.vm.guest.agent;

import java.io.IOException;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * The handshake with a guest agent. Frames that arrive before the matching reply belong to an earlier connection and
 * are ignored.
 */
final class Handshake implements AgentConnection.Stream {
    private static final int VERSION = 1;
    private static final int NONCE_BYTES = 16;
    private static final SecureRandom RANDOM = new SecureRandom();

    private final AgentConnection connection;
    private final byte[] nonce = new byte[NONCE_BYTES];
    private final CompletableFuture<List<AgentFields.Field>> answered = new CompletableFuture<>();

    private Handshake(AgentConnection connection) {
        this.connection = connection;
        RANDOM.nextBytes(nonce);
    }

    /** Returns the fields of the agent's reply. */
    static CompletableFuture<List<AgentFields.Field>> greet(AgentConnection connection) {
        Handshake greeting = new Handshake(connection);
        try {
            connection.greet(
                    greeting,
                    new AgentFields()
                            .add(AgentFields.VERSION, VERSION)
                            .add(AgentFields.NONCE, greeting.nonce)
                            .payload());
        } catch (AgentException e) {
            greeting.answered.completeExceptionally(e);
        }
        return greeting.answered;
    }

    @Override
    public void frame(AgentFrame frame) throws IOException {
        if (frame.type() == AgentFrame.FAILED) {
            connection.forget(0);
            answered.completeExceptionally(GuestAgent.failure(frame));
        } else if (frame.type() == AgentFrame.HELLO_REPLY) {
            List<AgentFields.Field> fields = AgentFields.parse(frame.payload());
            boolean mine =
                    fields.stream().anyMatch(f -> f.tag() == AgentFields.NONCE && Arrays.equals(f.bytes(), nonce));
            if (mine && AgentFields.number(fields, AgentFields.VERSION) == VERSION) {
                connection.forget(0);
                answered.complete(fields);
            }
        }
    }

    @Override
    public void lost(AgentException why) {
        answered.completeExceptionally(why);
    }
}
