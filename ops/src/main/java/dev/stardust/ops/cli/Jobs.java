package dev.stardust.ops.cli;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.resource.Operation;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** Follows a long-running job of a node until it ends. */
public final class Jobs {
    private static final long POLL_MS = 100;

    private Jobs() {}

    /**
     * Waits for a job, showing a progress bar on a terminal while it has a total.
     *
     * @param started the answer that named the job
     * @param onPoll called with every state of the job that was seen
     * @return the job's result
     */
    public static JsonNode await(ApiClient client, JsonNode started, String label, Consumer<JsonNode> onPoll) {
        return await(client, started, label, onPoll, job -> false);
    }

    /**
     * Asks for a long operation and waits for its result.
     *
     * @param listener called with each state of what is known of the result
     */
    static <Q, A> A run(
            ApiClient client, Operation<Q, A> operation, Q body, String label, Consumer<A> listener, String... words) {
        JsonNode started = client.tree(operation, body, "", words);
        return ApiClient.read(
                await(client, started, label, job -> {
                    if (!job.path("result").isEmpty()) {
                        listener.accept(ApiClient.read(job.path("result"), operation.answer()));
                    }
                }),
                operation.answer());
    }

    /** Asks for a long operation with that query, and waits for its result. */
    static <Q, A> A result(ApiClient client, Operation<Q, A> operation, Q body, String query, String... words) {
        return ApiClient.read(
                await(client, client.tree(operation, body, query, words), "", job -> {}), operation.answer());
    }

    /** The same until {@code enough} says so of the job, if that is before its end. */
    static JsonNode await(
            ApiClient client, JsonNode started, String label, Consumer<JsonNode> onPoll, Predicate<JsonNode> enough) {
        String path = "/jobs/" + ApiClient.escape(started.path("job").asText());
        try (ByteProgress bar = ByteProgress.of(label)) {
            while (true) {
                long nextNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(POLL_MS);
                JsonNode job = client.get(path + "?waitMs=" + POLL_MS);
                onPoll.accept(job);
                long total = job.path("total").asLong();
                bar.to(job.path("done").asLong(), total);
                if (enough.test(job)) {
                    return job.path("result");
                }
                switch (job.path("state").asText()) {
                    case "done" -> {
                        return job.path("result");
                    }
                    case "failed" ->
                        throw new CliException(
                                CliException.exitCodeOf(job.path("code").asText()),
                                job.path("message").asText());
                    default -> sleepUntil(nextNs);
                }
            }
        }
    }

    /** An older node answers at once. */
    private static void sleepUntil(long ns) {
        try {
            TimeUnit.NANOSECONDS.sleep(ns - System.nanoTime());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CliException(CliException.INTERNAL, "interrupted; the node goes on with the work");
        }
    }
}
