package dev.stardust.ops.api.access;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.SignOutEntry;
import dev.stardust.vm.state.StateCache;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * The sessions that users have signed out of. A sign-out applies on this node at once, and on the others as soon as the
 * cluster state accepts it. Thread-safe.
 */
public final class SignOuts {
    private final Supplier<Optional<StateCache>> stateCache;

    /** The sign-outs on this node, by token name. */
    private final Map<String, SignOutEntry> local = new ConcurrentHashMap<>();

    /** @param stateCache empty for a node that is in no cluster; throws while a member does not know its cluster's state */
    public SignOuts(Supplier<Optional<StateCache>> stateCache) {
        this.stateCache = stateCache;
    }

    boolean includes(String token, Instant expires) {
        return local.getOrDefault(token, SignOutEntry.NONE).includes(expires)
                || stateCache
                        .get()
                        .flatMap(known -> known.now().find(Kind.SIGN_OUTS, token))
                        .orElse(SignOutEntry.NONE)
                        .includes(expires);
    }

    CompletionStage<Void> add(String token, Instant expires) {
        local.compute(token, (name, old) -> (old == null ? SignOutEntry.NONE : old).with(expires));
        return share(token, expires).exceptionally(failure -> {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the session has ended on this node, which keeps trying to end it on the others: "
                            + Causes.text(failure));
        });
    }

    /** Repeats a failed attempt in the background, until the session has expired. */
    private CompletionStage<Void> share(String token, Instant expires) {
        return CompletableFuture.completedStage(token)
                .thenCompose(name -> stateCache
                        .get()
                        .map(known -> store(known, name, expires))
                        .orElseGet(() -> CompletableFuture.completedStage(null)))
                .whenComplete((stored, failure) -> {
                    if (failure != null && Instant.now().isBefore(expires)) {
                        Background.shared()
                                .after("sign-out", RetryPolicy.STEADY.delayMs(), () -> share(token, expires));
                    }
                });
    }

    private static CompletionStage<Void> store(StateCache stateCache, String token, Instant expires) {
        return stateCache.change("signing out", state -> {
            state.requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
            SignOutEntry old = state.find(Kind.SIGN_OUTS, token).orElse(SignOutEntry.NONE);
            return new Change<>(
                    List.of(state.unchanged(Kind.SIGN_OUTS, token)),
                    List.of(Kind.SIGN_OUTS.put(token, old.with(expires))),
                    null);
        });
    }
}
