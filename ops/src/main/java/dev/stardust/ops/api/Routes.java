package dev.stardust.ops.api;

import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Operation;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Who does what a node can be asked for: over HTTP, and within a process. */
public final class Routes {
    /** Does an operation; what it fails with the user reads. */
    public interface Handler<Q, A> {
        /** Does it. */
        CompletionStage<A> handle(Call<Q> call);
    }

    private final Map<Operation<?, ?>, Handler<?, ?>> handlers = new LinkedHashMap<>();
    private final Map<Operation<?, ?>, Operation<?, ?>> dryRuns = new HashMap<>();
    private Around around = new Around() {};

    /** Has an operation done by that. */
    public <Q, A> Routes on(Operation<Q, A> operation, Handler<Q, A> handler) {
        if (handlers.put(operation, handler) != null) {
            throw new IllegalStateException("two do " + operation.method() + " " + operation.path());
        }
        return this;
    }

    /** Answers {@code ?dry-run=true} of an operation with {@code preview}, which must change nothing. */
    public <Q, A> Routes dryRun(Operation<Q, A> operation, Operation<Q, A> preview) {
        dryRuns.put(operation, preview);
        return this;
    }

    boolean hasDryRun(Operation<?, ?> operation) {
        return dryRuns.containsKey(operation);
    }

    /** All that there are. */
    public Set<Operation<?, ?>> operations() {
        return handlers.keySet();
    }

    /** Does one; also fails, and does not throw, when it is refused at once. */
    @SuppressWarnings("unchecked") // Its handler was given with it.
    public <Q, A> CompletionStage<A> ask(Operation<Q, A> asked, Call<Q> call) {
        Operation<Q, A> operation = call.is(Api.DRY_RUN) ? (Operation<Q, A>) dryRuns.getOrDefault(asked, asked) : asked;
        Handler<Q, A> handler = (Handler<Q, A>) handlers.get(operation);
        return around.around(operation, call, () -> {
            try {
                return handler.handle(call);
            } catch (RuntimeException e) {
                return CompletableFuture.failedFuture(e);
            }
        });
    }

    /** Has all operations pass that. */
    public void through(Around other) {
        around = other;
    }

    /** What operations pass. */
    public interface Around {
        /** Does one by {@code work}, which does not throw. */
        default <Q, A> CompletionStage<A> around(
                Operation<Q, A> operation, Call<Q> call, Supplier<CompletionStage<A>> work) {
            return work.get();
        }
    }
}
