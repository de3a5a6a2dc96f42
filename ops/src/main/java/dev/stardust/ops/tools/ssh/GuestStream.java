package dev.stardust.ops.tools.ssh;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.tools.copy.Pieces;
import dev.stardust.ops.tools.ssh.AgentSessions.Session;
import dev.stardust.ops.upgrade.OldAgents;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletableFuture;

/** The output of an agent's service that reports when it is ready, such as a connection to a port in the guest. */
final class GuestStream implements AutoCloseable {
    private static final int MAX_RECORD_BYTES = 64 << 10;
    private static final int MAX_ERROR_BYTES = 1024;

    private final Session session;
    private final Pieces received = new Pieces(false);
    private final InputStream in = received.input();
    private final CompletableFuture<String> exit = new CompletableFuture<>();
    private volatile boolean unknownService;

    /** Copies a session's output until its process exits. */
    interface Output {
        int copy(OutputStream out, OutputStream errors) throws IOException;
    }

    /** Drops the excess, because a guest can print without limit. */
    private static final class ErrorText extends ByteArrayOutputStream {
        @Override
        public synchronized void write(byte[] bytes, int offset, int length) {
            super.write(bytes, offset, Math.min(length, MAX_ERROR_BYTES - size()));
        }
    }

    /** The guest's agent is too old for the service. */
    static final class UnknownServiceException extends IOException {
        UnknownServiceException(String message) {
            super(message);
        }
    }

    private GuestStream(Session session) {
        this.session = session;
    }

    /** Waits until the service is ready. */
    static GuestStream open(Session session, Output output, AgentSessions agent) throws IOException {
        GuestStream stream = new GuestStream(session);
        Background.shared().run("ssh-output", () -> stream.receive(output, agent));
        int first = stream.in.read();
        if (first != 0) {
            stream.close();
            String why = first < 0 ? stream.awaitExit() : agent.explain("the agent's response is invalid");
            throw stream.unknownService ? new UnknownServiceException(why) : new IOException(why);
        }
        return stream;
    }

    private void receive(Output output, AgentSessions agent) {
        ErrorText errors = new ErrorText();
        try {
            int code = output.copy(received, errors);
            String text = errors.toString(StandardCharsets.UTF_8).strip();
            unknownService = OldAgents.lackedOption(text);
            String silent = "the connection's process exited with code " + code
                    + ". Run 'stardust ps' to see whether the VM has stopped";
            exit.complete(agent.explain(text.isEmpty() ? silent : text));
        } catch (IOException | RuntimeException e) {
            exit.complete(e.getMessage());
        } finally {
            received.close();
        }
    }

    Session session() {
        return session;
    }

    InputStream input() {
        return in;
    }

    /** Copies the data from the guest's socket until the peer closes its direction. */
    void copyTo(OutputStream out) throws IOException {
        copyRecords(in, out);
    }

    /** Each record is a length and that many bytes. An empty record ends the data. */
    static void copyRecords(InputStream in, OutputStream out) throws IOException {
        while (true) {
            int length = ByteBuffer.wrap(read(in, Integer.BYTES))
                    .order(ByteOrder.LITTLE_ENDIAN)
                    .getInt();
            if (length == 0) {
                return;
            }
            if (length < 0 || length > MAX_RECORD_BYTES) {
                throw new IOException("the guest sent a record of " + Integer.toUnsignedString(length) + " bytes");
            }
            out.write(read(in, length));
            out.flush();
        }
    }

    private static byte[] read(InputStream in, int length) throws IOException {
        byte[] bytes = in.readNBytes(length);
        if (bytes.length < length) {
            throw new EOFException("the connection in the guest was reset");
        }
        return bytes;
    }

    /** Discards further output and waits for the process to exit. Returns the message for an unexpected exit. */
    String awaitExit() {
        received.drop();
        return exit.join();
    }

    @Override
    public void close() {
        received.drop();
        if (!exit.isDone()) {
            session.kill();
        }
    }
}
