package dev.stardust.ops.tools.ssh;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.ops.tools.ssh.AgentSessions.Session;
import java.io.IOException;
import java.io.OutputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/**
 * A user's login in a VM, which owns the sessions of one SSH connection or port forwarder. It keeps one session open,
 * so that even an idle connection notices a revoked token or a stopped VM. Thread-safe.
 */
final class GuestLogin implements AutoCloseable {
    /** The node closes a session after a minute without requests. */
    private static final long KEEP_ALIVE_MS = 20_000;

    private static final long CLOSE_TIMEOUT_S = 5;

    private final AgentSessions agent;
    private final String user;
    private final Set<Session> sessions = ConcurrentHashMap.newKeySet();
    private final CompletableFuture<String> lost = new CompletableFuture<>();
    private final Lane.Scheduled keepAlive;
    private volatile boolean closed;

    /** Creates a login without a session. The caller must open one, and keep it open. */
    GuestLogin(AgentSessions agent, String user) {
        this.agent = agent;
        this.user = user;
        keepAlive = Background.shared()
                .lane("ssh-keep-alive")
                .every(KEEP_ALIVE_MS, "keeping sessions open", () -> sessions.forEach(Session::keepAlive));
    }

    /** Returns once the token, the VM, its agent and the user have proved to work. */
    static GuestLogin open(AgentSessions agent, String user) throws IOException {
        GuestLogin login = new GuestLogin(agent, user);
        try {
            login.hold();
            return login;
        } catch (IOException e) {
            login.close();
            throw e;
        }
    }

    /** Opens a session that does nothing, and whose exit completes {@link #lost}. */
    void hold() throws IOException {
        GuestStream held = openStream("hold", List.of());
        Background.shared().run("ssh-login", () -> lost.complete(held.awaitExit()));
    }

    /** Completes with the reason when the login no longer works. */
    CompletionStage<String> lost() {
        return lost;
    }

    /** Starts a service of the agent. The caller must pass the session to {@link #copyOutput}. */
    Session start(String service, List<String> arguments, Map<String, String> variables, int columns, int rows)
            throws IOException {
        List<String> all = new ArrayList<>(List.of("--ssh", service, user));
        all.addAll(arguments);
        Session session = agent.start(all, variables, columns, rows);
        sessions.add(session);
        if (closed) {
            session.kill();
        }
        return session;
    }

    /** Copies a session's output until its process exits, and returns the exit code. */
    int copyOutput(Session session, OutputStream out, OutputStream errors) throws IOException {
        try {
            return session.copyOutput(out, errors);
        } finally {
            sessions.remove(session);
        }
    }

    /** Connects from inside the guest to a host and a port, or to the path of a Unix socket. */
    GuestStream connect(List<String> target) throws IOException {
        return openStream("connect", target);
    }

    GuestStream openStream(String service, List<String> arguments) throws IOException {
        Session session = start(service, arguments, Map.of(), 0, 0);
        return GuestStream.open(session, (out, errors) -> copyOutput(session, out, errors), agent);
    }

    /** Kills the sessions. If the node does not respond, it closes them itself once they are idle. */
    @Override
    public void close() {
        closed = true;
        keepAlive.cancel();
        CompletableFuture.allOf(sessions.stream()
                        .map(session -> CompletableFuture.runAsync(
                                session::kill, Background.shared().executor("ssh-close")))
                        .toArray(CompletableFuture[]::new))
                .completeOnTimeout(null, CLOSE_TIMEOUT_S, TimeUnit.SECONDS)
                .join();
    }
}
