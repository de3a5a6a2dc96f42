package dev.stardust.ops.guest;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.actor.GuestPart;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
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

    private final Supplier<Catalog> catalog;
    private final Supplier<HostDesk> hostDesk;

    /** Caches the host of each session and copy. The least recently used entries are evicted. */
    private final Map<String, String> hosts = new LinkedHashMap<>(16, 0.75f, true) {
        private static final long serialVersionUID = 1;

        @Override
        protected boolean removeEldestEntry(Map.Entry<String, String> eldest) {
            return size() > MAX_KNOWN;
        }
    };

    public GuestSessions(Supplier<Catalog> catalog, Supplier<HostDesk> hostDesk) {
        this.catalog = catalog;
        this.hostDesk = hostDesk;
    }

    static void requireNone(String error, ErrorCode code) {
        if (!error.isEmpty()) {
            throw new ClusterException(code, error);
        }
    }

    <R> CompletionStage<R> ask(String vm, String id, String what, Function<ActorRef<R>, HostActor.Command> message) {
        HostDesk hostDesk = this.hostDesk.get();
        return hostOf(catalog.get(), vm, id).thenCompose(host -> hostDesk.ask(host, TIMEOUT, what, message));
    }

    /**
     * Like {@link #ask}, but repeats the request while the VM is migrating. Only a request that had no effect is
     * repeated, never one that got no response.
     *
     * @return the last response, which is still {@link GuestPart#moving} if the policy gave up
     */
    CompletionStage<GuestPart> follow(
            RetryPolicy policy,
            String vm,
            String id,
            String what,
            Function<ActorRef<GuestPart>, HostActor.Command> message) {
        return policy.repeatUntil(
                part -> !part.moving(), () -> ask(vm, id, what, message).thenApply(part -> {
                    if (part.moving()) {
                        forget(vm, id);
                    }
                    return part;
                }));
    }

    private CompletionStage<String> hostOf(Catalog catalog, String vm, String id) {
        String known;
        synchronized (hosts) {
            known = hosts.get(vm + "/" + id);
        }
        if (known != null && !hasLeftRetiredHost(catalog.now(), vm, known)) {
            return CompletableFuture.completedFuture(known);
        }
        // Guests stay reachable without a quorum. The latest cluster state is only needed before rejecting a request.
        return catalog.shown()
                .thenApply(picture -> picture.requireAlive(vm))
                .exceptionallyCompose(refused -> catalog.current().thenApply(picture -> picture.requireAlive(vm)))
                .thenApply(host -> {
                    synchronized (hosts) {
                        hosts.put(vm + "/" + id, host);
                    }
                    return host;
                });
    }

    /** A drained host may shut down before a slow client's next request, and so cannot redirect it. */
    private static boolean hasLeftRetiredHost(Picture picture, String vm, String host) {
        Placement placement = picture.placements().get(vm);
        return placement != null
                && !placement.host().equals(host)
                && !picture.living().contains(host);
    }

    /** Drops the cached host of a session. */
    void forget(String vm, String id) {
        synchronized (hosts) {
            hosts.remove(vm + "/" + id);
        }
    }
}
