package dev.stardust.vm.actor;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Manages the exec and attach sessions in the guests of this host. A session closes when its command exits, or after a
 * minute without requests. An idle session's command is killed, unless it is the VM's main command. Thread-safe; no
 * method blocks.
 */
final class GuestSessions {
    private static final int MAX_SESSIONS = 256;
    private static final long IDLE_MS = 60_000;
    private static final long SWEEP_MS = 5_000;

    private final GuestAgents agents;
    private final LongSupplier clockMs;
    private final Map<String, Entry> sessions = new HashMap<>();
    private final Future<?> sweeping;

    private static final class Entry {
        private final String vm;
        private final GuestSession session;
        private long usedMs;

        Entry(String vm, GuestSession session) {
            this.vm = vm;
            this.session = session;
        }
    }

    GuestSessions(GuestAgents agents, ScheduledExecutorService loop, LongSupplier clockMs) {
        this.agents = agents;
        this.clockMs = clockMs;
        sweeping = loop.scheduleWithFixedDelay(this::closeIdle, SWEEP_MS, SWEEP_MS, TimeUnit.MILLISECONDS);
    }

    /**
     * Opens a session.
     *
     * @param id a unique session id
     * @param waitMs how long to wait for the guest agent
     */
    GuestPart begin(String vm, String id, GuestOrder order, long waitMs) {
        GuestSession session = new GuestSession(order);
        synchronized (this) {
            if (sessions.containsKey(id) || sessions.size() == MAX_SESSIONS) {
                return GuestPart.failed(
                        AgentSupervisor.NOT_STARTED_CODE,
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
        session.begin(agents.agent(vm, order.attachesToMainCommand(), waitMs));
        return GuestPart.nothing(false);
    }

    /** Sends input to a session's command. */
    CompletionStage<GuestPart> put(String vm, String id, GuestInput input) {
        GuestSession session = used(vm, id);
        if (session == null) {
            return unknown(id);
        }
        if (input.leave()) {
            session.close();
            return CompletableFuture.completedFuture(GuestPart.taken(0));
        }
        return session.put(input);
    }

    /** Fetches the output of a session's command. Waits up to a second if there is none. */
    CompletionStage<GuestPart> fetch(String vm, String id) {
        GuestSession session = used(vm, id);
        return session == null ? unknown(id) : session.fetch();
    }

    private static CompletionStage<GuestPart> unknown(String id) {
        return CompletableFuture.completedFuture(GuestPart.failed(
                AgentSupervisor.NOT_STARTED_CODE,
                "no session " + id + " on this host: it was closed, or the VM has migrated to another host"));
    }

    /** Completes when every client attached to the VM's main command has received its exit status or disconnected. */
    synchronized CompletionStage<Void> exitDelivered(String vm) {
        return CompletableFuture.allOf(sessions.values().stream()
                .filter(entry -> entry.vm.equals(vm) && entry.session.isOfWorkload())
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
        sweeping.cancel(false);
        List<GuestSession> all;
        synchronized (this) {
            all = sessions.values().stream().map(entry -> entry.session).toList();
        }
        all.forEach(GuestSession::close);
    }
}
