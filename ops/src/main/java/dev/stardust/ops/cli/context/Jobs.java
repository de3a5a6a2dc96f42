package dev.stardust.ops.cli.context;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Operation;
import java.io.IOException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;

/** Polls a long-running job on a node until it finishes. */
public final class Jobs {
    private static final long POLL_MS = 100;

    private Jobs() {}

    /**
     * Waits for a job. On a terminal, shows a progress bar if the job reports progress.
     *
     * @param started the response that identifies the job
     * @param onPoll receives the job's state after each poll
     * @return the job's result
     */
    public static JsonNode await(ApiClient client, JsonNode started, String label, Consumer<JsonNode> onPoll) {
        return await(client, started, label, onPoll, job -> false);
    }

    /**
     * Starts a long-running operation and waits for its result.
     *
     * @param listener receives the partial result after each poll
     */
    public static <Q, A> A run(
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

    /** Starts a long-running operation with a query string and waits for its result. */
    public static <Q, A> A result(ApiClient client, Operation<Q, A> operation, Q body, String query, String... words) {
        return ApiClient.read(
                await(client, client.tree(operation, body, query, words), "", job -> {}), operation.answer());
    }

    /** Waits for a job, but returns early with the partial result once {@code enough} accepts the job's state. */
    public static JsonNode await(
            ApiClient client, JsonNode started, String label, Consumer<JsonNode> onPoll, Predicate<JsonNode> enough) {
        String path = "/jobs/" + ApiClient.escape(started.path("job").asText());
        try (ByteProgress bar = ByteProgress.of(label)) {
            while (true) {
                long nextNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(POLL_MS);
                JsonNode job = poll(client, path);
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
                    case "failed" -> throw CliException.of(job);
                    default -> sleepUntil(nextNs);
                }
            }
        }
    }

    private static JsonNode poll(ApiClient client, String path) {
        try {
            return client.get(path + "?waitMs=" + POLL_MS);
        } catch (CliException e) {
            if (!(e.getCause() instanceof IOException cause)) {
                throw e;
            }
            throw new CliException(
                    e.exitCode(),
                    e.getMessage()
                            + ". The operation may have finished or may continue, so check its result before you repeat it",
                    cause,
                    e.detail());
        }
    }

    /** Paces the polling, in case the node responds before {@code waitMs} has passed. */
    private static void sleepUntil(long ns) {
        try {
            TimeUnit.NANOSECONDS.sleep(ns - System.nanoTime());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CliException(CliException.INTERNAL, "interrupted; the operation continues on the node");
        }
    }
}
