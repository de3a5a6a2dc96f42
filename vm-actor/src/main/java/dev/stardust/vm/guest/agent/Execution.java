package dev.stardust.vm.guest.agent;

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
    private final CompletableFuture<Execution> suspended = new CompletableFuture<>();
    private final CompletableFuture<Void> parked = new CompletableFuture<>();

    // Guarded by this.
    private final ArrayDeque<Input> waiting = new ArrayDeque<>();
    private int stream;
    private int window = AgentConnection.WINDOW_BYTES;
    private int maySend = AgentConnection.WINDOW_BYTES;
    private int notConsumed;
    private long pid;
    private boolean over;
    private CompletableFuture<Void> credited = new CompletableFuture<>();

    /** Pending input and how much of it has been sent. */
    private static final class Input {
        private final byte[] bytes;
        private final CompletableFuture<Void> sent = new CompletableFuture<>();
        private final boolean last;
        private int done;

        Input(byte[] bytes, boolean last) {
            this.bytes = bytes;
            this.last = last;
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

    static CompletionStage<Execution> resume(AgentConnection connection, byte[] request, OutputListener listener) {
        return open(connection, AgentFrame.RESUME, () -> request, listener, "the session was closed");
    }

    /** Opens a suspended stream for the exit status and the unread output of a command that has exited. */
    static CompletionStage<Execution> exited(AgentConnection connection, byte[] request) {
        Execution execution = new Execution(connection, null, "the session was closed");
        execution.open(AgentFrame.SUSPEND, () -> request);
        return execution.suspended;
    }

    private static CompletionStage<Execution> open(
            AgentConnection connection, int type, Supplier<byte[]> payload, OutputListener listener, String closed) {
        Execution execution = new Execution(connection, listener, closed);
        execution.open(type, payload);
        return execution.started;
    }

    private void open(int type, Supplier<byte[]> payload) {
        try {
            byte[] bytes = payload.get();
            synchronized (this) {
                stream = connection.open(this, type, bytes);
            }
        } catch (IOException | IllegalArgumentException e) {
            started.completeExceptionally(e);
            suspended.completeExceptionally(e);
        }
    }

    /** Returns the command's pid in the guest, or 0 if the command was resumed after parking. */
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
        return enqueue(new Input(bytes.clone(), false));
    }

    private CompletionStage<Void> enqueue(Input input) {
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
        enqueue(new Input(new byte[0], true));
    }

    /** Returns whether {@link #write} would send this many bytes at once, or drop them because the stream has closed. */
    public synchronized boolean canWrite(int bytes) {
        return over || bytes <= maySend;
    }

    /** Completes when {@link #canWrite} is true for this many bytes, which must be at most 64 KiB. */
    public synchronized CompletionStage<Void> writable(int bytes) {
        return canWrite(bytes)
                ? CompletableFuture.completedFuture(null)
                : credited.thenCompose(more -> writable(bytes));
    }

    CompletionStage<Execution> suspend(byte[] request) {
        connection.send(AgentFrame.SUSPEND, stream(), request);
        return suspended;
    }

    CompletionStage<Void> park(List<CommandParking.Unread> unread) {
        for (CommandParking.Unread output : unread) {
            connection.send(output.errors() ? AgentFrame.ERRORS : AgentFrame.OUTPUT, stream(), output.bytes());
        }
        connection.send(AgentFrame.PARK, stream(), new byte[0]);
        return parked;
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
                if (input.last) {
                    connection.send(AgentFrame.END, stream, new byte[0]);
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
            case AgentFrame.OUTPUT -> deliver(frame.payload(), false);
            case AgentFrame.ERRORS -> deliver(frame.payload(), true);
            case AgentFrame.SUSPENDED -> suspended.complete(this);
            case AgentFrame.DONE -> {
                parked.complete(null);
                end(new AgentException("the command was parked"));
            }
            case AgentFrame.CREDIT -> credit(frame.number());
            case AgentFrame.EXIT -> exited(AgentFields.parse(frame.payload()));
            case AgentFrame.FAILED -> end(GuestAgent.failure(frame));
            default -> throw new IOException("unexpected frame type " + frame.type() + " for a command");
        }
    }

    private void opened(AgentFrame frame) throws IOException {
        List<AgentFields.Field> fields = AgentFields.parse(frame.payload());
        long number = AgentFields.number(fields, AgentFields.PID, 0);
        long wider = AgentFields.number(fields, AgentFields.WINDOW, window);
        // A resumed command may still have input to read.
        long credit = AgentFields.number(fields, AgentFields.SIZE, wider);
        if (wider < window || wider > AgentConnection.WIDE_WINDOW_BYTES || credit < 0 || credit > wider) {
            throw new IOException("invalid flow control window of " + wider + " bytes");
        }
        synchronized (this) {
            pid = number;
            maySend += (int) credit - window;
            window = (int) wider;
        }
        started.complete(this);
    }

    private void deliver(byte[] bytes, boolean errors) throws IOException {
        if (listener == null || (suspended.isDone() && !suspended.isCompletedExceptionally())) {
            throw new IOException("the guest agent sent output for a suspended command");
        }
        synchronized (this) {
            notConsumed += bytes.length;
            if (notConsumed > window) {
                throw new IOException("the command's output exceeded the flow control window");
            }
        }
        if (errors) {
            listener.errors(bytes);
        } else {
            listener.output(bytes);
        }
    }

    private void credit(long bytes) throws IOException {
        synchronized (this) {
            if (bytes > window - maySend) {
                throw new IOException("the guest agent acknowledged more bytes than were sent");
            }
            maySend += (int) bytes;
        }
        sendPending();
        wakeWriters();
    }

    private void wakeWriters() {
        CompletableFuture<Void> waited;
        synchronized (this) {
            waited = credited;
            credited = new CompletableFuture<>();
        }
        waited.complete(null);
    }

    private void exited(List<AgentFields.Field> fields) throws IOException {
        ExitStatus status = ExitStatus.of(fields);
        started.complete(this);
        closeStream();
        exit.complete(status);
        failParking(new AgentException("the command has exited"));
    }

    private void end(AgentException why) {
        closeStream();
        started.completeExceptionally(why);
        exit.completeExceptionally(why);
        failParking(why);
    }

    private void failParking(AgentException why) {
        suspended.completeExceptionally(why);
        parked.completeExceptionally(why);
    }

    /** Closes the stream and drops pending input. */
    private void closeStream() {
        List<Input> dropped;
        synchronized (this) {
            connection.forget(stream);
            over = true;
            dropped = List.copyOf(waiting);
            waiting.clear();
        }
        dropped.forEach(input -> input.sent.complete(null));
        wakeWriters();
    }

    @Override
    public void lost(AgentException why) {
        end(why);
    }
}
