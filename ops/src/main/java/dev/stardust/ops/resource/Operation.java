package dev.stardust.ops.resource;

import dev.stardust.cluster.security.Role;
import java.util.HashMap;
import java.util.Map;

/**
 * The definition of one HTTP API endpoint: its method, path, request and response types, and how a node guards it.
 *
 * <p>By default, a GET is not guarded. Any other method is audited, needs a quorum and holds back garbage collection
 * while it runs, unless the operation opts out.
 *
 * @param method GET, POST or DELETE
 * @param path the path below {@code /v1}, with path parameters in braces
 * @param request the type of the body: a record as JSON, a raw string or byte array, or {@link Void} for no body
 * @param answer the type of the JSON response; for a long-running operation, the type of its job's result
 * @param isLong whether it runs as a job, so that the immediate response is a {@link Api.JobState}
 * @param summary its description in the OpenAPI document
 * @param parameters the query parameters with their types; others do not reach the handler
 * @param audited whether each request is recorded in the event log
 * @param needsQuorum whether a request is rejected while a majority of the voters is unreachable
 * @param gcHold how long a request holds back garbage collection
 * @param role the role that a caller's token needs; by default, administrator
 */
public record Operation<Q, A>(
        String method,
        String path,
        Class<Q> request,
        Class<A> answer,
        boolean isLong,
        String summary,
        Map<String, Class<?>> parameters,
        boolean audited,
        boolean needsQuorum,
        GcHold gcHold,
        Role role) {
    /**
     * How long an API request holds back garbage collection, which could otherwise free chunks that the request uses but
     * that nothing in the cluster state refers to.
     */
    public enum GcHold {
        /** The request does not hold back garbage collection. */
        NONE,
        /** Until the request or its job has finished. */
        REQUEST,
        /** Until shortly after the last request of a download, because the client fetches chunks in further requests. */
        DOWNLOAD
    }

    /** Creates an operation without query parameters. */
    public Operation(String method, String path, Class<Q> request, Class<A> answer, boolean isLong, String summary) {
        this(
                method,
                path,
                request,
                answer,
                isLong,
                summary,
                Map.of(),
                isWrite(method),
                isWrite(method),
                isWrite(method) ? GcHold.REQUEST : GcHold.NONE,
                Role.ADMINISTRATOR);
    }

    private static boolean isWrite(String method) {
        return !"GET".equals(method);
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
        return new Operation<>(
                method, path, request, answer, true, summary, parameters, audited, needsQuorum, gcHold, role);
    }

    /** Declares a query parameter that is {@code true} or {@code false}. */
    Operation<Q, A> withFlag(String name) {
        return withParameter(name, boolean.class);
    }

    /** Declares a query parameter. */
    Operation<Q, A> withParameter(String name, Class<?> type) {
        Map<String, Class<?>> all = new HashMap<>(parameters);
        all.put(name, type);
        return new Operation<>(
                method, path, request, answer, isLong, summary, Map.copyOf(all), audited, needsQuorum, gcHold, role);
    }

    /** For a request that changes nothing, or that is one step of an action which is audited as a whole. */
    Operation<Q, A> withoutAudit() {
        return withGuards(false, needsQuorum, gcHold);
    }

    /** For a read whose response would mislead if the cluster state were stale. */
    Operation<Q, A> withQuorum() {
        return withGuards(audited, true, gcHold);
    }

    /** For a request that must also work while the cluster has lost its quorum. */
    Operation<Q, A> withoutQuorum() {
        return withGuards(audited, false, gcHold);
    }

    /** For a request that refers to no chunks and may run for a long time. */
    Operation<Q, A> withoutGcHold() {
        return withGuards(audited, needsQuorum, GcHold.NONE);
    }

    /** For a request whose response lists chunks that the client then downloads, and for those downloads. */
    Operation<Q, A> withDownloadGcHold() {
        return withGuards(audited, needsQuorum, GcHold.DOWNLOAD);
    }

    private Operation<Q, A> withGuards(boolean audit, boolean quorum, GcHold hold) {
        return new Operation<>(method, path, request, answer, isLong, summary, parameters, audit, quorum, hold, role);
    }

    Operation<Q, A> forViewers() {
        return withRole(Role.VIEWER);
    }

    Operation<Q, A> forOperators() {
        return withRole(Role.OPERATOR);
    }

    private Operation<Q, A> withRole(Role needed) {
        return new Operation<>(
                method, path, request, answer, isLong, summary, parameters, audited, needsQuorum, gcHold, needed);
    }
}
