package dev.stardust.vm.guest;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.agent.AgentException;
import dev.stardust.vm.agent.Execution;
import dev.stardust.vm.agent.ExitStatus;
import dev.stardust.vm.agent.GuestAgent;
import dev.stardust.vm.agent.GuestCommand;
import dev.stardust.vm.agent.OutputListener;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * One client's exec or attach session in a guest. Output is buffered until the client fetches it, and the command may
 * write more only after that. Thread-safe.
 */
final class GuestSession implements OutputListener {
    /** Small enough for one cluster message (an Artery frame). */
    static final int MAX_PART_BYTES = 64 << 10;

    private static final int MAX_PENDING_BYTES = 1 << 20;
    private static final int MAX_EARLY = 1_000;
    private static final long LONGEST_WAIT_MS = 1_000;

    /** Null to attach to the VM's main command. */
    private final Supplier<GuestCommand> command;

    // Guarded by this.
    private final ArrayDeque<Piece> pieces = new ArrayDeque<>();
    private final List<Consumer<Execution>> early = new ArrayList<>();
    private Execution execution;
    private int fetchedEarly;
    private CompletableFuture<ExecEvent> waiting;
    private ExecEvent end;
    private int pendingBytes;
    private CompletableFuture<Void> inputSpace = CompletableFuture.completedFuture(null);
    private final CompletableFuture<Void> closed = new CompletableFuture<>();

    private record Piece(byte[] bytes, boolean errors) {}

    GuestSession(Supplier<GuestCommand> command) {
        this.command = command;
    }

    boolean isAttach() {
        return command == null;
    }

    /** Completes when the client has fetched the exit status or closed the session. */
    CompletionStage<Void> closed() {
        return closed;
    }

    /** Starts the command, or attaches to it, as soon as the agent is available. */
    void begin(CompletionStage<GuestAgent> ready) {
        ready.thenCompose(agent -> isAttach() ? agent.attach(this) : agent.start(command.get(), this))
                .thenCompose(this::started)
                .whenComplete((status, failure) ->
                        end(failure == null ? new ExecEvent.Exited(status.code()) : failed(failure)));
    }

    private CompletionStage<ExitStatus> started(Execution begun) {
        synchronized (this) {
            if (closed.isDone()) {
                begun.kill();
                return CompletableFuture.failedFuture(new IOException("the session was closed"));
            }
            execution = begun;
            begun.consumed(fetchedEarly);
            early.forEach(action -> action.accept(begun));
            early.clear();
            if (pieces.isEmpty()) {
                // Report to a waiting client that the command has started.
                answer(new ExecEvent.Idle(true));
            }
        }
        return begun.exit();
    }

    private static ExecEvent failed(Throwable failure) {
        Throwable cause = Causes.of(failure);
        int code = AgentSupervisor.NOT_STARTED_CODE;
        if (cause instanceof CommandException e) {
            code = e.code();
        } else if (cause instanceof AgentException e) {
            code = switch (e.errno()) {
                case AgentException.NOT_FOUND -> AgentSupervisor.NOT_FOUND_CODE;
                case AgentException.NOT_ALLOWED -> AgentSupervisor.NOT_EXECUTABLE_CODE;
                default -> code;
            };
        }
        return new ExecEvent.Failed(code, Causes.text(failure));
    }

    private synchronized void end(ExecEvent how) {
        end = how;
        pendingBytes = 0;
        inputSpace.complete(null);
        answer(null);
    }

    @Override
    public void output(byte[] bytes) {
        add(new Piece(bytes, false));
    }

    @Override
    public void errors(byte[] bytes) {
        add(new Piece(bytes, true));
    }

    private synchronized void add(Piece piece) {
        if (piece.bytes().length > 0) {
            pieces.add(piece);
            answer(null);
        }
    }

    /** Completes a pending fetch with {@code part}, or with the next buffered part if that is null. */
    private void answer(ExecEvent part) {
        if (waiting != null) {
            CompletableFuture<ExecEvent> asked = waiting;
            waiting = null;
            asked.complete(part == null ? next() : part);
        }
    }

    /** Returns the command's output or exit status, or an empty part if nothing happens within a second. */
    synchronized CompletionStage<ExecEvent> fetch() {
        answer(new ExecEvent.Idle(execution != null));
        if (!pieces.isEmpty() || end != null) {
            return CompletableFuture.completedFuture(next());
        }
        CompletableFuture<ExecEvent> asked = new CompletableFuture<>();
        waiting = asked;
        Background.shared().after("guest-session", LONGEST_WAIT_MS, () -> stopWaiting(asked));
        return asked;
    }

    private synchronized void stopWaiting(CompletableFuture<ExecEvent> asked) {
        if (waiting == asked) {
            answer(new ExecEvent.Idle(execution != null));
        }
    }

    private ExecEvent next() {
        if (pieces.isEmpty()) {
            closed.complete(null);
            return end;
        }
        boolean errors = pieces.peek().errors();
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        while (!pieces.isEmpty() && pieces.peek().errors() == errors && out.size() < MAX_PART_BYTES) {
            Piece piece = pieces.poll();
            int n = Math.min(piece.bytes().length, MAX_PART_BYTES - out.size());
            out.write(piece.bytes(), 0, n);
            if (n < piece.bytes().length) {
                pieces.addFirst(new Piece(Arrays.copyOfRange(piece.bytes(), n, piece.bytes().length), errors));
            }
        }
        if (execution == null) {
            fetchedEarly += out.size();
        } else {
            execution.consumed(out.size());
        }
        boolean more = !pieces.isEmpty() && pieces.peek().errors() == errors;
        return new ExecEvent.Output(out.toByteArray(), errors, more);
    }

    /**
     * Applies the input and reports how many bytes were accepted. If the input buffer is full, the response waits up to
     * a second.
     */
    synchronized CompletionStage<ExecEvent> put(ExecInput input) {
        if (input.columns() > 0 && input.rows() > 0) {
            whenStarted(running -> running.resize(new GuestCommand.TerminalSize(input.columns(), input.rows())));
        }
        if (input.signal() > 0) {
            whenStarted(running -> running.signal(input.signal()));
        }
        int taken = pendingBytes < MAX_PENDING_BYTES ? input.bytes().length : 0;
        if (taken > 0) {
            pendingBytes += taken;
            whenStarted(running -> running.write(input.bytes()).thenRun(() -> wrote(taken)));
        }
        if (input.end() && taken == input.bytes().length) {
            whenStarted(Execution::endInput);
        }
        if (pendingBytes >= MAX_PENDING_BYTES && inputSpace.isDone()) {
            inputSpace = new CompletableFuture<>();
        }
        return inputSpace
                .copy()
                .completeOnTimeout(null, LONGEST_WAIT_MS, TimeUnit.MILLISECONDS)
                .thenApply(done -> new ExecEvent.Accepted(taken));
    }

    private synchronized void wrote(int bytes) {
        pendingBytes = Math.max(0, pendingBytes - bytes);
        if (pendingBytes < MAX_PENDING_BYTES) {
            inputSpace.complete(null);
        }
    }

    private void whenStarted(Consumer<Execution> action) {
        if (end != null || closed.isDone()) {
            return;
        }
        if (execution != null) {
            action.accept(execution);
        } else if (early.size() < MAX_EARLY) {
            early.add(action);
        }
    }

    /** Closes the session. */
    void close() {
        Execution running;
        synchronized (this) {
            closed.complete(null);
            running = execution;
            answer(new ExecEvent.Failed("the session was closed"));
        }
        if (running != null) {
            running.kill();
        }
    }
}
