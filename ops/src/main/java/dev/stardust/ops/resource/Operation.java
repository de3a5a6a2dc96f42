package dev.stardust.ops.resource;

import java.util.HashMap;
import java.util.Map;

/**
 * One thing that a node does for those who ask it over HTTP.
 *
 * @param method GET, POST or DELETE
 * @param path below {@code /v1}; what is in braces is filled in by the caller
 * @param request what the body says: a record as JSON, a text or bytes as they are, {@link Void} for nothing
 * @param answer what is answered as JSON; of a long one, the result of its job
 * @param isLong whether it goes on as a {@link Api.JobState} that is answered at once
 * @param summary what it does, for its description
 * @param parameters the query parameters of an operation that changes something, with their types; others are reported
 *     as unknown
 */
public record Operation<Q, A>(
        String method,
        String path,
        Class<Q> request,
        Class<A> answer,
        boolean isLong,
        String summary,
        Map<String, Class<?>> parameters) {
    /** An operation without query parameters. */
    public Operation(String method, String path, Class<Q> request, Class<A> answer, boolean isLong, String summary) {
        this(method, path, request, answer, isLong, summary, Map.of());
    }

    static <A> Operation<Void, A> get(String path, Class<A> answer, String summary) {
        return new Operation<>("GET", path, Void.class, answer, false, summary);
    }

    static <Q, A> Operation<Q, A> post(String path, Class<Q> request, Class<A> answer, String summary) {
        return new Operation<>("POST", path, request, answer, false, summary);
    }

    static <A> Operation<Void, A> delete(String path, Class<A> answer, String summary) {
        return new Operation<>("DELETE", path, Void.class, answer, false, summary);
    }

    Operation<Q, A> asJob() {
        return new Operation<>(method, path, request, answer, true, summary, parameters);
    }

    /** Declares a query parameter that is {@code true} or {@code false}. */
    Operation<Q, A> withFlag(String name) {
        return withParameter(name, boolean.class);
    }

    /** Declares a query parameter. */
    Operation<Q, A> withParameter(String name, Class<?> type) {
        Map<String, Class<?>> all = new HashMap<>(parameters);
        all.put(name, type);
        return new Operation<>(method, path, request, answer, isLong, summary, Map.copyOf(all));
    }
}
