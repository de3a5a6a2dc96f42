package dev.stardust.ops.workload.guest;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.host.ExecOutput;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;

/** Sends the requests of a command or a file copy to its host, and follows a command whose VM migrates. Thread-safe. */
public final class GuestSessions {
    static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final int MAX_KNOWN = 1_024;

    private final Supplier<StateCache> stateCache;
    private final Supplier<HostClient> hostClient;

    /** Caches the host of each session and copy. The least recently used entries are evicted. */
    private final Map<String, String> hosts = new LinkedHashMap<>(16, 0.75f, true) {
        private static final long serialVersionUID = 1;

        @Override
        protected boolean removeEldestEntry(Map.Entry<String, String> eldest) {
            return size() > MAX_KNOWN;
        }
    };

    public GuestSessions(Supplier<StateCache> stateCache, Supplier<HostClient> hostClient) {
        this.stateCache = stateCache;
        this.hostClient = hostClient;
    }

    static void requireNone(String error, ErrorCode code) {
        if (!error.isEmpty()) {
            throw new ClusterException(code, error);
        }
    }

    <R> CompletionStage<R> ask(String vm, String id, String what, Function<ActorRef<R>, HostActor.Command> message) {
        HostClient hostClient = this.hostClient.get();
        return hostOf(stateCache.get(), vm, id).thenCompose(host -> hostClient.ask(host, TIMEOUT, what, message));
    }

    /**
     * Like {@link #ask}, but repeats the request while the VM is migrating. Only a request that had no effect is
     * repeated, never one that got no response.
     *
     * @return the last response, which is still {@link ExecOutput#moving} if the policy gave up
     */
    CompletionStage<ExecOutput> follow(
            RetryPolicy policy,
            String vm,
            String id,
            String what,
            Function<ActorRef<ExecOutput>, HostActor.Command> message) {
        return policy.repeatUntil(
                part -> !part.moving(), () -> ask(vm, id, what, message).thenApply(part -> {
                    if (part.moving()) {
                        forget(vm, id);
                    }
                    return part;
                }));
    }

    /** Returns whether the main command of the session's VM waits for a release. */
    CompletionStage<Boolean> isHeld(String vm, String id) {
        HostClient hostClient = this.hostClient.get();
        return hostOf(stateCache.get(), vm, id)
                .thenCompose(host -> hostClient.find(host, vm))
                .thenApply(
                        view -> view.filter(seen -> seen.guest().held() != null).isPresent());
    }

    private CompletionStage<String> hostOf(StateCache stateCache, String vm, String id) {
        String known;
        synchronized (hosts) {
            known = hosts.get(vm + "/" + id);
        }
        if (known != null && !hasLeftRetiredHost(stateCache.now(), vm, known)) {
            return CompletableFuture.completedFuture(known);
        }
        // Guests stay reachable without a quorum. The latest cluster state is only needed before rejecting a request.
        return stateCache
                .shown()
                .thenApply(state -> state.requireAlive(vm))
                .exceptionallyCompose(refused -> stateCache.current().thenApply(state -> state.requireAlive(vm)))
                .thenApply(host -> {
                    synchronized (hosts) {
                        hosts.put(vm + "/" + id, host);
                    }
                    return host;
                });
    }

    /** A drained host may shut down before a slow client's next request, and so cannot redirect it. */
    private static boolean hasLeftRetiredHost(ClusterState state, String vm, String host) {
        Placement placement = state.placements().get(vm);
        return placement != null
                && !placement.host().equals(host)
                && !state.living().contains(host);
    }

    /** Drops the cached host of a session. */
    void forget(String vm, String id) {
        synchronized (hosts) {
            hosts.remove(vm + "/" + id);
        }
    }
}
