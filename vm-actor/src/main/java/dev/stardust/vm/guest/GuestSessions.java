package dev.stardust.vm.guest;

import dev.stardust.cluster.background.Lane;
import dev.stardust.vm.agent.GuestCommand;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Manages the exec and attach sessions in the guests of this host. A session closes when its command exits, or after a
 * minute without requests. An idle session's command is killed, unless it is the VM's main command. Thread-safe; no
 * method blocks.
 *
 * <p>Internal: not part of the supported API.
 */
public final class GuestSessions {
    private static final int MAX_SESSIONS = 256;
    private static final long IDLE_MS = 60_000;
    private static final long SWEEP_MS = 5_000;

    private final GuestAgents agents;
    private final LongSupplier clockMs;
    private final Map<String, Entry> sessions = new HashMap<>();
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
        sweeping = loop.every(SWEEP_MS, "closing idle sessions", this::closeIdle);
    }

    /**
     * Opens a session that runs a command.
     *
     * @param id a unique session id
     * @param command builds the command; if it throws, the session reports the failure
     * @param waitMs how long to wait for the guest agent
     */
    public ExecEvent exec(String vm, String id, Supplier<GuestCommand> command, long waitMs) {
        return open(vm, id, new GuestSession(command), waitMs);
    }

    /** Opens a session that attaches to the VM's main command. The parameters are those of {@link #exec}. */
    public ExecEvent attach(String vm, String id, long waitMs) {
        return open(vm, id, new GuestSession(null), waitMs);
    }

    private ExecEvent open(String vm, String id, GuestSession session, long waitMs) {
        synchronized (this) {
            if (sessions.containsKey(id) || sessions.size() == MAX_SESSIONS) {
                return new ExecEvent.Failed(
                        sessions.containsKey(id)
                                ? "session " + id + " already exists"
                                : "the host has reached its limit of " + MAX_SESSIONS
                                        + " concurrent commands in guests. Stop some of them and try again");
            }
            Entry entry = new Entry(vm, session);
            entry.usedMs = clockMs.getAsLong();
            sessions.put(id, entry);
        }
        session.closed().thenRun(() -> forget(id));
        session.begin(agents.agent(vm, session.isAttach(), waitMs));
        return new ExecEvent.Idle(false);
    }

    /** Sends input to a session's command. */
    public CompletionStage<ExecEvent> put(String vm, String id, ExecInput input) {
        GuestSession session = used(vm, id);
        if (session == null) {
            return unknown(id);
        }
        return session.put(input);
    }

    /** Closes a session. This kills its command, unless that is the VM's main command. */
    public CompletionStage<ExecEvent> leave(String vm, String id) {
        GuestSession session = used(vm, id);
        if (session == null) {
            return unknown(id);
        }
        session.close();
        return CompletableFuture.completedFuture(new ExecEvent.Accepted(0));
    }

    /** Fetches the output of a session's command. Waits up to a second if there is none. */
    public CompletionStage<ExecEvent> fetch(String vm, String id) {
        GuestSession session = used(vm, id);
        return session == null ? unknown(id) : session.fetch();
    }

    private static CompletionStage<ExecEvent> unknown(String id) {
        return CompletableFuture.completedFuture(new ExecEvent.Failed(
                "no session " + id + " on this host: it was closed, or the VM has migrated to another host"));
    }

    /** Completes when every client attached to the VM's main command has received its exit status or disconnected. */
    public synchronized CompletionStage<Void> exitDelivered(String vm) {
        return CompletableFuture.allOf(sessions.values().stream()
                .filter(entry -> entry.vm.equals(vm) && entry.session.isAttach())
                .map(entry -> entry.session.closed().toCompletableFuture())
                .toArray(CompletableFuture[]::new));
    }

    private synchronized GuestSession used(String vm, String id) {
        Entry entry = sessions.get(id);
        if (entry == null || !entry.vm.equals(vm)) {
            return null;
        }
        entry.usedMs = clockMs.getAsLong();
        return entry.session;
    }

    private synchronized void forget(String id) {
        sessions.remove(id);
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
