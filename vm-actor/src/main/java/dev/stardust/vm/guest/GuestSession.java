package dev.stardust.vm.guest;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.guest.agent.AgentException;
import dev.stardust.vm.guest.agent.CommandParking;
import dev.stardust.vm.guest.agent.CommandParking.Unread;
import dev.stardust.vm.guest.agent.Execution;
import dev.stardust.vm.guest.agent.ExitStatus;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.GuestCommand;
import dev.stardust.vm.guest.agent.OutputListener;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import java.util.function.Consumer;

/**
 * One client's exec or attach session in a guest. Output is buffered until the client fetches it, and the command may
 * write more only after that. Thread-safe.
 */
final class GuestSession implements OutputListener {
    /** Small enough for one cluster message (an Artery frame). */
    static final int MAX_PART_BYTES = 64 << 10;

    /** The smallest flow control window, so that early input is sent as soon as the command starts. */
    private static final int MAX_EARLY_BYTES = 256 << 10;

    private static final int MAX_EARLY = 1_000;
    private static final long LONGEST_WAIT_MS = 1_000;

    private final SessionKey key;
    private final BiFunction<GuestAgent, OutputListener, CompletionStage<Execution>> opener;

    /** Completes when the command has started, or has failed to. */
    private final CompletableFuture<Void> opened = new CompletableFuture<>();

    private final CompletableFuture<Void> closed = new CompletableFuture<>();

    // Guarded by this.
    private final ArrayDeque<Unread> pieces = new ArrayDeque<>();
    private final List<Consumer<Execution>> early = new ArrayList<>();
    private boolean hasAgent;
    private boolean recreated;
    private Execution execution;
    private int fetchedEarly;
    private int writtenEarly;
    private CompletableFuture<ExecEvent> waiting;
    private ExecEvent end;
    private CompletableFuture<Void> parking;
    private boolean parked;
    private String lossReason;

    private GuestSession(SessionKey key, BiFunction<GuestAgent, OutputListener, CompletionStage<Execution>> opener) {
        this.key = key;
        this.opener = opener;
    }

    static GuestSession exec(String id, BiFunction<GuestAgent, OutputListener, CompletionStage<Execution>> start) {
        return new GuestSession(new SessionKey(id, false), start);
    }

    static GuestSession attach(String id) {
        return new GuestSession(new SessionKey(id, true), GuestAgent::attach);
    }

    /** Creates a session that continues one that is parked in the guest. */
    static GuestSession parked(SessionKey key) {
        GuestSession session =
                new GuestSession(key, (agent, output) -> CommandParking.resume(agent, key.bytes(), output));
        synchronized (session) {
            session.hasAgent = true;
            session.recreated = true;
            session.writtenEarly = MAX_EARLY_BYTES; // The command's input buffer may be full.
        }
        return session;
    }

    SessionKey key() {
        return key;
    }

    /** Completes when the client has fetched the exit status or closed the session, or when it is parked. */
    CompletionStage<Void> closed() {
        return closed;
    }

    /** Starts the command, or attaches to it, as soon as the agent is available. */
    void begin(CompletionStage<GuestAgent> ready) {
        ready.thenCompose(this::open).thenCompose(this::started).whenComplete(this::end);
    }

    private CompletionStage<Execution> open(GuestAgent agent) {
        synchronized (this) {
            hasAgent = true;
        }
        return opener.apply(agent, this);
    }

    private CompletionStage<ExitStatus> started(Execution begun) {
        synchronized (this) {
            if (closed.isDone()) {
                if (recreated) {
                    // The client has seen the command run, and may have left right after its signal was accepted.
                    early.forEach(action -> action.accept(begun));
                }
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
        opened.complete(null);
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

    private void end(ExitStatus status, Throwable failure) {
        synchronized (this) {
            if (failure == null) {
                end = new ExecEvent.Exited(status.code());
            } else {
                end = lossReason == null || execution == null ? failed(failure) : new ExecEvent.Failed(lossReason);
            }
            answer(null);
        }
        opened.complete(null);
    }

    /** Sets the error to report if the connection to the guest is lost; null restores the default. */
    synchronized void explainLoss(String reason) {
        lossReason = reason;
    }

    /**
     * Moves the session's state into the guest and closes the session. The stage never fails. A session whose command
     * has not been sent to the guest, or could not be started, stays on this host.
     */
    CompletionStage<Void> park(GuestAgent agent) {
        CompletableFuture<Void> done = new CompletableFuture<>();
        synchronized (this) {
            if (!hasAgent) {
                return CompletableFuture.completedStage(null);
            }
            if (parking != null && !parking.isDone()) {
                return parking;
            }
            parking = done;
        }
        var unused = opened.thenCompose(ready -> suspend(agent))
                .thenCompose(this::returnOutput)
                .whenComplete((result, failure) -> done.complete(null));
        return done;
    }

    private CompletionStage<Execution> suspend(GuestAgent agent) {
        Execution running;
        synchronized (this) {
            running = execution;
        }
        if (running == null) {
            return CompletableFuture.failedStage(new IOException("the command has not started"));
        }
        return CommandParking.suspend(running, key.bytes()).exceptionallyCompose(over -> running.exit()
                .thenCompose(status -> CommandParking.suspendExited(agent, status, key.bytes())));
    }

    /** The client is served up to this point. All input that was accepted is already on its way to the guest. */
    private synchronized CompletionStage<Void> returnOutput(Execution suspended) {
        if (closed.isDone()) {
            suspended.kill();
            return CompletableFuture.completedStage(null);
        }
        List<Unread> unread = new ArrayList<>();
        while (!pieces.isEmpty()) {
            unread.add(nextPart());
        }
        CompletionStage<Void> confirmed = CommandParking.park(suspended, unread);
        parked = true;
        answer(new ExecEvent.Moving());
        closed.complete(null);
        return confirmed;
    }

    @Override
    public void output(byte[] bytes) {
        add(new Unread(bytes, false));
    }

    @Override
    public void errors(byte[] bytes) {
        add(new Unread(bytes, true));
    }

    private synchronized void add(Unread piece) {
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
        if (parked) {
            return CompletableFuture.completedFuture(new ExecEvent.Moving());
        }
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
        Unread part = nextPart();
        if (execution == null) {
            fetchedEarly += part.bytes().length;
        } else {
            execution.consumed(part.bytes().length);
        }
        boolean more = !pieces.isEmpty() && pieces.peek().errors() == part.errors();
        return new ExecEvent.Output(part.bytes(), part.errors(), more);
    }

    /** Removes and joins the next pieces of one stream. */
    private Unread nextPart() {
        boolean errors = pieces.peek().errors();
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        while (!pieces.isEmpty() && pieces.peek().errors() == errors && out.size() < MAX_PART_BYTES) {
            Unread piece = pieces.poll();
            int n = Math.min(piece.bytes().length, MAX_PART_BYTES - out.size());
            out.write(piece.bytes(), 0, n);
            if (n < piece.bytes().length) {
                pieces.addFirst(new Unread(Arrays.copyOfRange(piece.bytes(), n, piece.bytes().length), errors));
            }
        }
        return new Unread(out.toByteArray(), errors);
    }

    /**
     * Applies the input and reports how many bytes were accepted. Only input that the guest has capacity for is accepted,
     * so that none is left on this host when the VM migrates. If the guest's input buffer is full, the response waits
     * up to a second.
     */
    synchronized CompletionStage<ExecEvent> put(ExecInput input) {
        if (parked) {
            return CompletableFuture.completedFuture(new ExecEvent.Moving());
        }
        if (input.columns() > 0 && input.rows() > 0) {
            whenStarted(running -> running.resize(new GuestCommand.TerminalSize(input.columns(), input.rows())));
        }
        if (input.signal() > 0) {
            whenStarted(running -> running.signal(input.signal()));
        }
        int taken = accepts(input.bytes().length) ? input.bytes().length : 0;
        if (taken > 0) {
            writtenEarly += execution == null && end == null ? taken : 0;
            whenStarted(running -> running.write(input.bytes()));
        }
        if (input.end() && taken == input.bytes().length) {
            whenStarted(Execution::endInput);
        }
        if (input.bytes().length == 0 || accepts(MAX_PART_BYTES)) {
            return CompletableFuture.completedFuture(new ExecEvent.Accepted(taken));
        }
        return (execution == null ? opened : execution.writable(MAX_PART_BYTES))
                .toCompletableFuture()
                .copy()
                .completeOnTimeout(null, LONGEST_WAIT_MS, TimeUnit.MILLISECONDS)
                .thenApply(done -> new ExecEvent.Accepted(taken));
    }

    private boolean accepts(int bytes) {
        if (execution != null) {
            return execution.canWrite(bytes);
        }
        // Half of the queue stays free for signals and the end of the input.
        return end != null || (bytes <= MAX_EARLY_BYTES - writtenEarly && early.size() < MAX_EARLY / 2);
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

    /** Closes the session. Returns false if it is too late for that, because the session has been parked. */
    boolean close() {
        Execution running;
        synchronized (this) {
            if (parked) {
                return false;
            }
            closed.complete(null);
            running = execution;
            answer(new ExecEvent.Failed("the session was closed"));
        }
        if (running != null) {
            running.kill();
        }
        return true;
    }
}
