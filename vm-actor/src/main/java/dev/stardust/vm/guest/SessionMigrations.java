package dev.stardust.vm.guest;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.guest.agent.CommandParking;
import dev.stardust.vm.guest.agent.GuestAgent;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Carries exec and attach sessions across live migrations. Before the guest is paused, the source parks each session
 * in the guest agent and forgets it. The host on which the guest runs next, which is the source again after an abort,
 * recreates the sessions that it finds parked there. Thread-safe; no method blocks.
 */
public final class SessionMigrations {
    private static final Logger LOG = LoggerFactory.getLogger(SessionMigrations.class);

    /** A guest that hangs must not prevent its migration. */
    private static final long PARK_MS = 10_000;

    /** The agent kills parked commands after this time, so no session is left to resume or to redirect. */
    private static final long PARKED_MS = 120_000;

    /** The connection that was open during an aborted migration may be about to break. */
    private static final RetryPolicy RESUME = RetryPolicy.STEADY.attempts(3);

    /** The guest lists the parked sessions, and must not be able to fill the session table that all VMs share. */
    private static final int MAX_RESUMED_PER_VM = 64;

    private static final CompletionStage<Void> DONE = CompletableFuture.completedStage(null);

    private enum Phase {
        INCOMING,
        /** The guest runs here, and its sessions are being recreated. */
        RESUMING,
        LEAVING,
        LEFT
    }

    /**
     * A VM whose sessions may be parked.
     *
     * @param parking completes when this host has stopped parking the VM's sessions
     * @param over completes when the phase has ended
     */
    private record Transit(Phase phase, CompletionStage<Void> parking, CompletableFuture<Void> over, long sinceMs) {}

    private final GuestAgents agents;
    private final GuestSessions sessions;
    private final LongSupplier clockMs;

    /** Guarded by {@code sessions}, so that a session appears in the same instant in which its VM's transit ends. */
    private final Map<String, Transit> transits = new HashMap<>();

    SessionMigrations(GuestAgents agents, GuestSessions sessions, LongSupplier clockMs) {
        this.agents = agents;
        this.sessions = sessions;
        this.clockMs = clockMs;
    }

    /** Parks the sessions of a VM that is about to leave. The stage never fails, and completes within 10 s. */
    public CompletionStage<Void> park(String vm) {
        CompletableFuture<Void> parking = new CompletableFuture<>();
        CompletionStage<Void> all;
        List<GuestSession> open;
        synchronized (sessions) {
            all = enter(vm, Phase.LEAVING, parking).parking();
            open = sessions.of(vm);
        }
        explainLoss(vm, "its guest agent did not respond in time. Run the command again");
        // Sessions that wait for the agent are ahead of this request, and so they start first.
        CompletionStage<Void> parked =
                open.isEmpty() ? DONE : agents.agent(vm, false, PARK_MS).thenCompose(agent -> park(vm, agent, open));
        parked.whenComplete((done, failure) -> parking.complete(null));
        return all.toCompletableFuture().copy().completeOnTimeout(null, PARK_MS, TimeUnit.MILLISECONDS);
    }

    private CompletionStage<Void> park(String vm, GuestAgent agent, List<GuestSession> open) {
        if (!CommandParking.isSupported(agent)) {
            explainLoss(
                    vm,
                    "its guest agent is too old to keep commands running. Run the command again."
                            + " To update the agent, run 'stardust restart " + vm + "'");
            return DONE;
        }
        CompletionStage<Void> all = DONE;
        for (GuestSession session : open) {
            if (session.key().fits()) {
                all = all.thenCombine(session.park(agent), (before, parked) -> null);
            } else {
                session.explainLoss(loss(vm, "the session's id is too long. Use an id of less than 200 bytes"));
            }
        }
        return all;
    }

    /** Sets the error that the VM's sessions report if they are not parked when the VM leaves. */
    public void explainLoss(String vm, String why) {
        sessions.of(vm).forEach(session -> session.explainLoss(loss(vm, why)));
    }

    private static String loss(String vm, String why) {
        return "the session did not survive the migration of VM " + vm + ": " + why;
    }

    /** Notes that a VM is migrating to this host. */
    public void incoming(String vm) {
        synchronized (sessions) {
            enter(vm, Phase.INCOMING, DONE);
        }
    }

    /** Notes that a VM belongs to this host. If it has just arrived, or has not left after all, its sessions resume. */
    public void settled(String vm) {
        sessions.of(vm).forEach(session -> session.explainLoss(null));
        Transit resuming;
        synchronized (sessions) {
            Phase phase = phaseOf(vm);
            if (phase == null || phase == Phase.RESUMING) {
                return;
            }
            resuming = enter(vm, Phase.RESUMING, DONE);
        }
        resuming.parking()
                .thenCompose(parked -> RESUME.repeatUntil(done -> done, () -> resume(vm, resuming)))
                .whenComplete((done, failure) -> {
                    if (failure != null) {
                        LOG.debug("no guest agent to resume the sessions of VM {}: {}", vm, Causes.text(failure));
                    }
                    end(vm, resuming);
                });
    }

    /** Returns false if the connection broke, and fails if there is no agent. */
    private CompletionStage<Boolean> resume(String vm, Transit resuming) {
        return agents.agent(vm, false, PARKED_MS).thenCompose(agent -> {
            if (!CommandParking.isSupported(agent)) {
                return CompletableFuture.completedStage(true);
            }
            return CommandParking.list(agent)
                    .thenAccept(keys -> recreate(vm, resuming, agent, keys))
                    .handle((done, failure) -> failure == null);
        });
    }

    private void recreate(String vm, Transit resuming, GuestAgent agent, List<byte[]> keys) {
        List<GuestSession> added;
        synchronized (sessions) {
            if (!resuming.equals(transits.get(vm))) {
                return; // The VM is leaving again, and its sessions stay parked.
            }
            added = keys.stream()
                    .limit(Math.max(0, MAX_RESUMED_PER_VM - sessions.of(vm).size()))
                    .map(key -> GuestSession.parked(SessionKey.parse(key)))
                    .filter(session -> sessions.add(vm, session))
                    .toList();
        }
        if (added.size() < keys.size()) {
            LOG.warn(
                    "cannot resume {} sessions of VM {}: the VM or the host has too many sessions, or their ids are in use",
                    keys.size() - added.size(),
                    vm);
        }
        added.forEach(session -> session.begin(CompletableFuture.completedStage(agent)));
    }

    /** Notes that a VM is no longer on this host. Late requests for its sessions are still redirected. */
    public void left(String vm) {
        synchronized (sessions) {
            transits.values().removeIf(this::isExpired);
            if (transits.containsKey(vm)) {
                enter(vm, Phase.LEFT, DONE);
            }
        }
    }

    /** Notes that a VM has stopped or is booting, so that nothing is parked in its guest. */
    public void stopped(String vm) {
        synchronized (sessions) {
            end(vm, transits.get(vm));
        }
    }

    /** Returns whether a session that this host does not know may be parked, or on the VM's new host. */
    public boolean isMoving(String vm) {
        return phaseOf(vm) != null;
    }

    /** Returns whether a new session must wait until the migration has ended, and then start on the VM's host. */
    public boolean defersNew(String vm) {
        Phase phase = phaseOf(vm);
        return phase != null && phase != Phase.RESUMING;
    }

    /** Completes when the sessions that are parked in a running VM, if any, have been recreated. */
    public CompletionStage<Void> resumed(String vm) {
        return Objects.requireNonNullElse(pending(vm), DONE);
    }

    /** Returns a stage that completes with the VM's current phase, or null if no session can still appear here. */
    CompletionStage<Void> pending(String vm) {
        synchronized (sessions) {
            Transit transit = transits.get(vm);
            return transit == null || transit.phase() == Phase.LEFT
                    ? null
                    : transit.over().minimalCompletionStage();
        }
    }

    private Phase phaseOf(String vm) {
        synchronized (sessions) {
            Transit transit = transits.get(vm);
            return transit == null || isExpired(transit) ? null : transit.phase();
        }
    }

    private boolean isExpired(Transit transit) {
        return transit.phase() == Phase.LEFT && clockMs.getAsLong() - transit.sinceMs() > PARKED_MS;
    }

    private Transit enter(String vm, Phase phase, CompletionStage<Void> parking) {
        Transit before = transits.get(vm);
        Transit transit = new Transit(
                phase,
                before == null ? parking : before.parking().thenCompose(earlier -> parking),
                new CompletableFuture<>(),
                clockMs.getAsLong());
        transits.put(vm, transit);
        if (before != null) {
            before.over().complete(null);
        }
        return transit;
    }

    private void end(String vm, Transit transit) {
        synchronized (sessions) {
            if (transit != null && transits.remove(vm, transit)) {
                transit.over().complete(null);
            }
        }
    }
}
