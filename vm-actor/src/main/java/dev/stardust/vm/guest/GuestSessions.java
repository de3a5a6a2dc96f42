package dev.stardust.vm.guest;

import dev.stardust.cluster.background.Lane;
import dev.stardust.vm.guest.agent.GuestCommand;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Manages the exec and attach sessions in the guests of this host. A session closes when its command exits, or after a
 * minute without requests. An idle session's command is killed, unless it is the VM's main command. Thread-safe; no
 * method blocks.
 */
public final class GuestSessions {
    private static final int MAX_SESSIONS = 256;
    private static final long IDLE_MS = 60_000;
    private static final long SWEEP_MS = 5_000;

    private final GuestAgents agents;
    private final LongSupplier clockMs;
    private final Map<String, Entry> sessions = new HashMap<>();
    private final SessionMigrations migrations;
    private final Lane.Scheduled sweeping;

    private static final class Entry {
        private final String vm;
        private final GuestSession session;
        private long usedMs;

        Entry(String vm, GuestSession session) {
            this.vm = vm;
            this.session = session;
        }
    }

    GuestSessions(GuestAgents agents, Lane loop, LongSupplier clockMs) {
        this.agents = agents;
        this.clockMs = clockMs;
        migrations = new SessionMigrations(agents, this, clockMs);
        sweeping = loop.every(SWEEP_MS, "closing idle sessions", this::closeIdle);
    }

    public SessionMigrations migrations() {
        return migrations;
    }

    /**
     * Opens a session that runs a command.
     *
     * @param id a unique session id
     * @param command builds the command; if it throws, the session reports the failure
     * @param waitMs how long to wait for the guest agent
     */
    public ExecEvent exec(String vm, String id, Supplier<GuestCommand> command, long waitMs) {
        return open(
                vm, GuestSession.exec(id, (agent, output) -> agents.start(vm, agent, command.get(), output)), waitMs);
    }

    /** Opens a session that attaches to the VM's main command. The parameters are those of {@link #exec}. */
    public ExecEvent attach(String vm, String id, long waitMs) {
        return open(vm, GuestSession.attach(id), waitMs);
    }

    private ExecEvent open(String vm, GuestSession session, long waitMs) {
        String id = session.key().id();
        synchronized (this) {
            if (!add(vm, session)) {
                return new ExecEvent.Failed(
                        sessions.containsKey(id)
                                ? "session " + id + " already exists"
                                : "the host has reached its limit of " + MAX_SESSIONS
                                        + " concurrent commands in guests. Stop some of them and try again");
            }
        }
        session.begin(agents.agent(vm, session.key().attach(), waitMs));
        return new ExecEvent.Idle(false);
    }

    /** Registers a new session. Returns false if its id is in use or the host has too many sessions. */
    synchronized boolean add(String vm, GuestSession session) {
        String id = session.key().id();
        if (sessions.containsKey(id) || sessions.size() == MAX_SESSIONS) {
            return false;
        }
        Entry entry = new Entry(vm, session);
        entry.usedMs = clockMs.getAsLong();
        sessions.put(id, entry);
        session.closed().thenRun(() -> forget(id, entry));
        return true;
    }

    synchronized List<GuestSession> of(String vm) {
        return sessions.values().stream()
                .filter(entry -> entry.vm.equals(vm))
                .map(entry -> entry.session)
                .toList();
    }

    /** Sends input to a session's command. */
    public CompletionStage<ExecEvent> put(String vm, String id, ExecInput input) {
        return inSession(vm, id, session -> session.put(input));
    }

    /** Closes a session. This kills its command, unless that is the VM's main command. */
    public CompletionStage<ExecEvent> leave(String vm, String id) {
        return inSession(
                vm,
                id,
                session -> CompletableFuture.completedFuture(
                        session.close() ? new ExecEvent.Accepted(0) : new ExecEvent.Moving()));
    }

    /** Fetches the output of a session's command. Waits up to a second if there is none. */
    public CompletionStage<ExecEvent> fetch(String vm, String id) {
        return inSession(vm, id, GuestSession::fetch);
    }

    private CompletionStage<ExecEvent> inSession(
            String vm, String id, Function<GuestSession, CompletionStage<ExecEvent>> request) {
        GuestSession session;
        synchronized (this) {
            session = used(vm, id);
            if (session == null) {
                return CompletableFuture.completedFuture(
                        migrations.isMoving(vm)
                                ? new ExecEvent.Moving()
                                : new ExecEvent.Failed("no session " + id + " on this host: it was closed, or it did"
                                        + " not survive a migration of the VM. Run the command again"));
            }
        }
        return request.apply(session);
    }

    /**
     * Completes when every client attached to the VM's main command has received its exit status or disconnected. This
     * includes the clients whose sessions are parked.
     */
    public synchronized CompletionStage<Void> exitDelivered(String vm) {
        CompletionStage<Void> migration = migrations.pending(vm);
        if (migration != null) {
            return migration.thenCompose(over -> exitDelivered(vm));
        }
        return CompletableFuture.allOf(of(vm).stream()
                        .filter(session -> session.key().attach())
                        .map(session -> session.closed().toCompletableFuture())
                        .toArray(CompletableFuture[]::new))
                .thenCompose(closed ->
                        migrations.pending(vm) == null ? CompletableFuture.completedStage(null) : exitDelivered(vm));
    }

    private synchronized GuestSession used(String vm, String id) {
        Entry entry = sessions.get(id);
        if (entry == null || !entry.vm.equals(vm)) {
            return null;
        }
        entry.usedMs = clockMs.getAsLong();
        return entry.session;
    }

    private synchronized void forget(String id, Entry entry) {
        sessions.remove(id, entry);
    }

    private void closeIdle() {
        idle().forEach(GuestSession::close);
    }

    private synchronized List<GuestSession> idle() {
        long now = clockMs.getAsLong();
        return sessions.values().stream()
                .filter(entry -> now - entry.usedMs > IDLE_MS)
                .map(entry -> entry.session)
                .toList();
    }

    /** Closes all sessions. */
    void close() {
        sweeping.cancel();
        List<GuestSession> all;
        synchronized (this) {
            all = sessions.values().stream().map(entry -> entry.session).toList();
        }
        all.forEach(GuestSession::close);
    }

    public synchronized boolean hasOpen(String vm) {
        return sessions.values().stream().anyMatch(entry -> entry.vm.equals(vm));
    }
}
