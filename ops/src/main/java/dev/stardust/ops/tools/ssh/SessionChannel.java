package dev.stardust.ops.tools.ssh;

import dev.stardust.chunk.format.GuestText;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.ops.tools.ssh.AgentSessions.Session;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.sshd.common.channel.RequestHandler.Result;
import org.apache.sshd.common.util.buffer.Buffer;
import org.apache.sshd.server.Signal;

/** An SSH channel that runs a shell, a command or the SFTP server in the guest. */
final class SessionChannel extends GuestChannel {
    /** The exit code of OpenSSH's own failures. */
    private static final int FAILURE = 255;

    private static final int DEFAULT_COLUMNS = 80;
    private static final int DEFAULT_ROWS = 24;
    private static final int MAX_TERMINAL = 0xffff;

    private final GuestLogin login;

    /** Keeps the start, signals and resizes in order. */
    private final Lane requests = Background.shared().lane("ssh-requests");

    // Changed only by the reading thread, and only until the start.
    private final Map<String, String> variables = new HashMap<>();
    private int columns;
    private int rows;
    private boolean started;

    /** Confined to the lane. Null unless the start has succeeded. */
    private Session session;

    private volatile boolean outputUnwanted;

    SessionChannel(GuestLogin login) {
        this.login = login;
    }

    @Override
    protected Result handleInternalRequest(String request, boolean wantsReply, Buffer buffer) throws IOException {
        switch (request) {
            case "window-change" -> resize(buffer);
            case "signal" -> {
                Signal signal = Signal.get(buffer.getString());
                if (signal == null) {
                    return Result.ReplyFailure;
                }
                inSession(running -> running.signal(signal.getNumeric()));
            }
            case "eow@openssh.com" -> outputUnwanted = true;
            default -> {
                return started ? Result.ReplyFailure : prepare(request, wantsReply, buffer);
            }
        }
        return Result.ReplySuccess;
    }

    private Result prepare(String request, boolean wantsReply, Buffer buffer) throws IOException {
        return switch (request) {
            case "env" -> {
                variables.put(text(buffer), text(buffer));
                yield Result.ReplySuccess;
            }
            case "pty-req" -> {
                String type = text(buffer);
                if (!type.isEmpty()) {
                    variables.put("TERM", type);
                }
                columns = dimension(buffer, DEFAULT_COLUMNS);
                rows = dimension(buffer, DEFAULT_ROWS);
                yield Result.ReplySuccess;
            }
            case "shell" -> start("shell", List.of(), wantsReply);
            case "exec" -> start("shell", List.of(text(buffer)), wantsReply);
            case "subsystem" ->
                buffer.getString().equals("sftp") ? start("sftp", List.of(), wantsReply) : Result.ReplyFailure;
            default -> Result.ReplyFailure;
        };
    }

    private static String text(Buffer buffer) {
        return GuestText.of(buffer.getBytes());
    }

    /** A client without a terminal of its own sends 0. */
    private static int dimension(Buffer buffer, int otherwise) {
        long size = buffer.getUInt();
        return size == 0 ? otherwise : (int) Math.min(size, MAX_TERMINAL);
    }

    private void resize(Buffer buffer) {
        int newColumns = dimension(buffer, DEFAULT_COLUMNS);
        int newRows = dimension(buffer, DEFAULT_ROWS);
        if (started) {
            inSession(running -> running.resize(newColumns, newRows));
        } else if (columns > 0) {
            columns = newColumns;
            rows = newRows;
        }
    }

    private void inSession(Consumer<Session> action) {
        requests.execute(() -> {
            if (session != null) {
                action.accept(session);
            }
        });
    }

    /** The response goes out first, because it must precede the output. */
    private Result start(String service, List<String> arguments, boolean wantsReply) throws IOException {
        started = true;
        sendResponse(null, service, Result.ReplySuccess, wantsReply);
        requests.execute(() -> {
            try {
                Session running = login.start(service, arguments, variables, columns, rows);
                session = running;
                forwardInputTo(running);
                Background.shared().run("ssh-output", () -> forwardOutput(running));
            } catch (IOException e) {
                fail(e.getMessage());
            }
        });
        return Result.Replied;
    }

    private void forwardOutput(Session running) {
        try {
            OutputStream data = dataStream();
            int code = login.copyOutput(running, new ClientOutput(data, running), errorStream());
            // The status goes first, because OpenSSH may close the channel as soon as both directions have ended.
            sendExitStatus(code);
            endData(data);
            close(false);
        } catch (IOException e) {
            fail(e.getMessage());
        }
    }

    /** Acts like a pipe once the client has stopped reading, so that {@code ssh VM yes | head} ends. */
    private final class ClientOutput extends FilterOutputStream {
        private final Session writer;

        ClientOutput(OutputStream data, Session writer) {
            super(data);
            this.writer = writer;
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            if (!outputUnwanted) {
                out.write(bytes, offset, length);
            } else if (length > 0) {
                writer.signal(Signal.PIPE.getNumeric());
            }
        }
    }

    @Override
    void fail(String message) {
        try (OutputStream errors = errorStream()) {
            errors.write(("stardust: " + message + (columns > 0 ? "\r\n" : "\n")).getBytes(StandardCharsets.UTF_8));
            errors.flush();
            sendExitStatus(FAILURE);
        } catch (IOException e) {
            // The client has closed the channel, so nobody would read the message.
        }
        close(false);
    }
}
