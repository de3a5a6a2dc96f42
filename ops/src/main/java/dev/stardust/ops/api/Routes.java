package dev.stardust.ops.api;

import dev.stardust.ops.resource.Operation;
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
    private Around around = new Around() {};

    /** Has an operation done by that. */
    public <Q, A> Routes on(Operation<Q, A> operation, Handler<Q, A> handler) {
        if (handlers.put(operation, handler) != null) {
            throw new IllegalStateException("two do " + operation.method() + " " + operation.path());
        }
        return this;
    }

    /** All that there are. */
    public Set<Operation<?, ?>> operations() {
        return handlers.keySet();
    }

    /** Does one; also fails, and does not throw, when it is refused at once. */
    @SuppressWarnings("unchecked") // Its handler was given with it.
    public <Q, A> CompletionStage<A> ask(Operation<Q, A> operation, Call<Q> call) {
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
