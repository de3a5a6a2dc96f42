package dev.stardust.cluster.kv;

import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * An optimistic update of the cluster state: writes that apply only if the values that they were based on are
 * unchanged.
 *
 * @param when the conditions that the decision was based on
 * @param then the writes; may be empty
 * @param answer the result to return once the writes have applied
 */
public record Change<T>(List<Compare> when, List<Op> then, T answer) {
    /** Each failed attempt means that another change applied. This many in a row indicate a bug. */
    static final RetryPolicy ON_CONFLICT = RetryPolicy.IMMEDIATE.attempts(100);

    public Change {
        when = List.copyOf(when);
        then = List.copyOf(then);
    }

    static <T> CompletionStage<T> attempt(
            KvStore kvStore, String what, Function<KvState, Change<T>> decide, Retry retry) {
        return kvStore.current().thenCompose(state -> {
            Change<T> change = decide.apply(state);
            if (change.then.isEmpty()) {
                return CompletableFuture.completedFuture(change.answer);
            }
            return kvStore.commit(new Txn(UUID.randomUUID().toString(), change.when, change.then))
                    .thenCompose(result -> {
                        if (result.applied()) {
                            return CompletableFuture.completedFuture(change.answer);
                        }
                        return retry.later(() -> attempt(kvStore, what, decide, retry), () -> {
                            throw new KvException(what + ": gave up after " + retry.failures()
                                    + " conflicts with concurrent changes to the cluster state");
                        });
                    });
        });
    }
}
