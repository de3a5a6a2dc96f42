package dev.stardust.ops.access;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.SignOutEntry;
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
    private final Supplier<Optional<Catalog>> catalog;

    /** The sign-outs on this node, by token name. */
    private final Map<String, SignOutEntry> local = new ConcurrentHashMap<>();

    /** @param catalog empty for a node that is in no cluster; throws while a member does not know its cluster's state */
    public SignOuts(Supplier<Optional<Catalog>> catalog) {
        this.catalog = catalog;
    }

    boolean includes(String token, Instant expires) {
        return local.getOrDefault(token, SignOutEntry.NONE).includes(expires)
                || catalog.get()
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
                .thenCompose(name -> catalog.get()
                        .map(known -> store(known, name, expires))
                        .orElseGet(() -> CompletableFuture.completedStage(null)))
                .whenComplete((stored, failure) -> {
                    if (failure != null && Instant.now().isBefore(expires)) {
                        Background.shared()
                                .after("sign-out", RetryPolicy.STEADY.delayMs(), () -> share(token, expires));
                    }
                });
    }

    private static CompletionStage<Void> store(Catalog catalog, String token, Instant expires) {
        return catalog.change("signing out", picture -> {
            picture.requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
            SignOutEntry old = picture.find(Kind.SIGN_OUTS, token).orElse(SignOutEntry.NONE);
            return new Change<>(
                    List.of(picture.unchanged(Kind.SIGN_OUTS, token)),
                    List.of(Kind.SIGN_OUTS.put(token, old.with(expires))),
                    null);
        });
    }
}
