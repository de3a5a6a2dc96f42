package dev.stardust.ops.guest;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.member.Member;
import dev.stardust.vm.actor.HostActor;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;

/** Sends the requests of a command or a file copy to the host on which it started. Thread-safe. */
public final class GuestSessions {
    static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final int MAX_KNOWN = 1_024;

    private final Supplier<Member> node;

    /** Caches the host of each session and copy, which never changes. The least recently used entries are evicted. */
    private final Map<String, String> hosts = new LinkedHashMap<>(16, 0.75f, true) {
        private static final long serialVersionUID = 1;

        @Override
        protected boolean removeEldestEntry(Map.Entry<String, String> eldest) {
            return size() > MAX_KNOWN;
        }
    };

    public GuestSessions(Supplier<Member> node) {
        this.node = node;
    }

    static void requireNone(String error, ErrorCode code) {
        if (!error.isEmpty()) {
            throw new ClusterException(code, error);
        }
    }

    <R> CompletionStage<R> ask(String vm, String id, String what, Function<ActorRef<R>, HostActor.Command> message) {
        Member member = node.get();
        return hostOf(member, vm, id).thenCompose(host -> member.hostDesk().ask(host, TIMEOUT, what, message));
    }

    private CompletionStage<String> hostOf(Member member, String vm, String id) {
        synchronized (hosts) {
            String known = hosts.get(vm + "/" + id);
            if (known != null) {
                return CompletableFuture.completedFuture(known);
            }
        }
        // Guests stay reachable without a quorum. The latest cluster state is only needed before rejecting a request.
        return member.catalog()
                .shown()
                .thenApply(picture -> picture.requireAlive(vm))
                .exceptionallyCompose(
                        refused -> member.catalog().current().thenApply(picture -> picture.requireAlive(vm)))
                .thenApply(host -> {
                    synchronized (hosts) {
                        hosts.put(vm + "/" + id, host);
                    }
                    return host;
                });
    }

    /** Drops the cached host of a session that has finished. */
    void forget(String vm, String id) {
        synchronized (hosts) {
            hosts.remove(vm + "/" + id);
        }
    }
}
