package dev.stardust.chunk.s3;

import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.TimeUnit;

/** Tracks the recent failures and the slow requests of one bucket, for the status. Thread safe. */
final class BucketHealth {
    private static final long SLOW_S = 5;
    private static final long REMEMBER_NS = TimeUnit.MINUTES.toNanos(2);

    /** A problem is cleared by a success of the same kind. */
    enum Activity {
        LIST,
        WRITE,
        READ,
        VERIFY,
        INDEX,
        ENCRYPT
    }

    @FunctionalInterface
    interface Request<T> {
        T send() throws IOException;
    }

    private record Problem(String text, long sinceNs) {}

    private final Map<Activity, Problem> problems = new ConcurrentSkipListMap<>();
    private final Map<Object, Long> startedNs = new ConcurrentHashMap<>();

    <T> T track(Activity activity, Request<T> request) throws IOException {
        Object token = new Object();
        startedNs.put(token, System.nanoTime());
        try {
            T response = request.send();
            report(activity, "");
            return response;
        } catch (IOException e) {
            report(activity, Causes.text(e));
            throw e;
        } finally {
            startedNs.remove(token);
        }
    }

    /** Records a problem, or a success if the text is empty. */
    void report(Activity activity, String problem) {
        problems.put(activity, new Problem(problem, System.nanoTime()));
    }

    /** Returns the last problem of an activity, or an empty string. */
    String problem(Activity activity) {
        return problems.containsKey(activity) ? problems.get(activity).text() : "";
    }

    /** Returns an empty string if the bucket is healthy. */
    String problem() {
        long nowNs = System.nanoTime();
        boolean slow = startedNs.values().stream().anyMatch(ns -> nowNs - ns > TimeUnit.SECONDS.toNanos(SLOW_S));
        return problems.values().stream()
                .filter(problem -> !problem.text().isEmpty() && nowNs - problem.sinceNs() < REMEMBER_NS)
                .map(Problem::text)
                .findFirst()
                .orElse(slow ? "the bucket is slow: a request is taking more than " + SLOW_S + " s" : "");
    }
}
