package dev.stardust.vm.agent;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * The host's handle on a command that runs in a guest, or on an attachment to the guest's main command. Thread-safe.
 */
public final class Execution implements AgentConnection.Stream {
    private final AgentConnection connection;
    private final OutputListener listener;
    private final String closed;
    private final CompletableFuture<Execution> started = new CompletableFuture<>();
    private final CompletableFuture<ExitStatus> exit = new CompletableFuture<>();

    // Guarded by this.
    private final ArrayDeque<Input> waiting = new ArrayDeque<>();
    private int stream;
    private int window = AgentConnection.WINDOW_BYTES;
    private int maySend = AgentConnection.WINDOW_BYTES;
    private int notConsumed;
    private long pid;

    /** Pending input and how much of it has been sent. */
    private static final class Input {
        private final byte[] bytes;
        private final CompletableFuture<Void> sent = new CompletableFuture<>();
        private int done;

        Input(byte[] bytes) {
            this.bytes = bytes;
        }
    }

    private Execution(AgentConnection connection, OutputListener listener, String closed) {
        this.connection = connection;
        this.listener = listener;
        this.closed = closed;
    }

    static CompletionStage<Execution> start(AgentConnection connection, GuestCommand command, OutputListener listener) {
        return open(
                connection,
                AgentFrame.EXEC,
                () -> command.fields()
                        .add(AgentFields.WINDOW, AgentConnection.WIDE_WINDOW_BYTES)
                        .payload(),
                listener,
                "the command was killed");
    }

    static CompletionStage<Execution> attach(AgentConnection connection, OutputListener listener) {
        return open(connection, AgentFrame.ATTACH, () -> new byte[0], listener, "detached from the workload");
    }

    private static CompletionStage<Execution> open(
            AgentConnection connection, int type, Supplier<byte[]> payload, OutputListener listener, String closed) {
        Execution execution = new Execution(connection, listener, closed);
        try {
            byte[] bytes = payload.get();
            synchronized (execution) {
                execution.stream = connection.open(execution, type, bytes);
            }
        } catch (IOException | IllegalArgumentException e) {
            execution.started.completeExceptionally(e);
        }
        return execution.started;
    }

    /** Returns the command's pid in the guest. */
    public synchronized long pid() {
        return pid;
    }

    /** Completes with the exit status after all output has been delivered. Fails if the connection is lost first. */
    public CompletionStage<ExitStatus> exit() {
        return exit;
    }

    /**
     * Writes to standard input, in order. Completes when the data has been sent, which may wait for the command to
     * read. Input for a command that no longer reads is dropped.
     */
    public CompletionStage<Void> write(byte[] bytes) {
        Input input = new Input(bytes.clone());
        synchronized (this) {
            if (exit.isDone()) {
                input.sent.complete(null);
                return input.sent;
            }
            waiting.add(input);
        }
        sendPending();
        return input.sent;
    }

    /** Closes standard input after all pending writes. */
    public void endInput() {
        write(new byte[0]).thenRun(() -> connection.send(AgentFrame.END, stream(), new byte[0]));
    }

    /** Sends a signal to the command and its children. */
    public void signal(int number) {
        if (number < 1 || number > ExitStatus.MAX_SIGNAL) {
            throw new IllegalArgumentException(
                    "a signal must be from 1 to " + ExitStatus.MAX_SIGNAL + ", not " + number);
        }
        connection.send(AgentFrame.SIGNAL, stream(), AgentFrame.number(number));
    }

    /** Resizes the command's terminal. */
    public void resize(GuestCommand.TerminalSize size) {
        connection.send(AgentFrame.RESIZE, stream(), AgentFrame.number(size.packed()));
    }

    /** Acknowledges delivered output, which allows the command to write that many more bytes. */
    public void consumed(int bytes) {
        int number;
        synchronized (this) {
            if (bytes < 0 || bytes > notConsumed) {
                throw new IllegalArgumentException(
                        "cannot acknowledge " + bytes + " bytes: " + notConsumed + " are outstanding");
            }
            notConsumed -= bytes;
            number = stream;
        }
        if (bytes > 0) {
            connection.send(AgentFrame.CREDIT, number, AgentFrame.number(bytes));
        }
    }

    /** Kills the command and its children. For an attachment to the main command, it only detaches. */
    public void kill() {
        connection.send(AgentFrame.CLOSE, stream(), new byte[0]);
        end(new AgentException(closed));
    }

    private synchronized int stream() {
        return stream;
    }

    /** Sends pending input as far as the flow control window allows. */
    private void sendPending() {
        List<Input> done = new java.util.ArrayList<>();
        synchronized (this) {
            for (Input input = waiting.peek(); input != null; input = waiting.peek()) {
                while (input.done < input.bytes.length && maySend > 0) {
                    int n = Math.min(Math.min(maySend, AgentFrame.MAX_PAYLOAD_BYTES), input.bytes.length - input.done);
                    connection.send(
                            AgentFrame.DATA, stream, Arrays.copyOfRange(input.bytes, input.done, input.done + n));
                    input.done += n;
                    maySend -= n;
                }
                if (input.done < input.bytes.length) {
                    break;
                }
                done.add(waiting.poll());
            }
        }
        done.forEach(input -> input.sent.complete(null));
    }

    @Override
    public void frame(AgentFrame frame) throws IOException {
        switch (frame.type()) {
            case AgentFrame.OPENED -> opened(frame);
            case AgentFrame.OUTPUT -> listener.output(taken(frame.payload()));
            case AgentFrame.ERRORS -> listener.errors(taken(frame.payload()));
            case AgentFrame.CREDIT -> credit(frame.number());
            case AgentFrame.EXIT -> exited(AgentFields.parse(frame.payload()));
            case AgentFrame.FAILED -> end(GuestAgent.failure(frame));
            default -> throw new IOException("unexpected frame type " + frame.type() + " for a command");
        }
    }

    private void opened(AgentFrame frame) throws IOException {
        List<AgentFields.Field> fields = AgentFields.parse(frame.payload());
        long number = AgentFields.number(fields, AgentFields.PID);
        long wider = AgentFields.number(fields, AgentFields.WINDOW, window);
        if (wider < window || wider > AgentConnection.WIDE_WINDOW_BYTES) {
            throw new IOException("invalid flow control window of " + wider + " bytes");
        }
        synchronized (this) {
            pid = number;
            maySend += (int) wider - window;
            window = (int) wider;
        }
        started.complete(this);
    }

    private synchronized byte[] taken(byte[] bytes) throws IOException {
        notConsumed += bytes.length;
        if (notConsumed > window) {
            throw new IOException("the command's output exceeded the flow control window");
        }
        return bytes;
    }

    private void credit(long bytes) throws IOException {
        synchronized (this) {
            if (bytes > window - maySend) {
                throw new IOException("the guest agent acknowledged more bytes than were sent");
            }
            maySend += (int) bytes;
        }
        sendPending();
    }

    private void exited(List<AgentFields.Field> fields) throws IOException {
        ExitStatus status = ExitStatus.of(fields);
        started.complete(this);
        closeStream();
        exit.complete(status);
    }

    private void end(AgentException why) {
        closeStream();
        started.completeExceptionally(why);
        exit.completeExceptionally(why);
    }

    /** Closes the stream and drops pending input. */
    private void closeStream() {
        List<Input> dropped;
        synchronized (this) {
            connection.forget(stream);
            dropped = List.copyOf(waiting);
            waiting.clear();
        }
        dropped.forEach(input -> input.sent.complete(null));
    }

    @Override
    public void lost(AgentException why) {
        end(why);
    }
}
