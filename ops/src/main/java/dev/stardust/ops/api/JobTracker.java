package dev.stardust.ops.api;

import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.Role;
import dev.stardust.ops.resource.Api;
import java.io.IOException;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Tracks the long operations of a node: it keeps their jobs by id, provides the threads on which they block, and limits
 * how many of each kind run at once. When it is full, the oldest finished jobs are dropped. Thread-safe.
 */
public final class JobTracker {
    private static final int MAX_JOBS = 500;

    /** A kind of work of which only a few run at once. The others wait in order, without a thread. */
    public enum Limit {
        /** File trees use much of the node's memory. */
        COMMIT(1),
        /** File lists use much of the node's memory. */
        DIFF(1),
        /** Each removal of a host changes the set of voters. */
        DEPARTURE(1),
        PRUNE(1),
        CHECK(1),
        REGISTRY(4),
        PUBLISHED_PULL(4),
        BUNDLE_DOWNLOAD(4),
        BUNDLE_FILE(4);

        private final int atOnce;

        Limit(int atOnce) {
            this.atOnce = atOnce;
        }
    }

    /** Work that blocks and may fail. */
    public interface Work<T> {
        T run() throws IOException, InterruptedException;
    }

    private final Map<String, Job> jobs = new LinkedHashMap<>();
    private final Map<Limit, AsyncPermits> permits = new ConcurrentHashMap<>();

    JobTracker() {}

    /** Runs blocking work in the background, so that a slow server or bucket cannot delay the I/O that VMs wait for. */
    public <T> CompletionStage<T> run(Work<T> work) {
        CompletableFuture<T> done = new CompletableFuture<>();
        Background.shared().run("job", () -> {
            try {
                done.complete(work.run());
            } catch (IOException | RuntimeException | Error e) {
                // Includes errors such as a missing class: the client would otherwise wait forever.
                done.completeExceptionally(e);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                done.completeExceptionally(e);
            }
        });
        return done;
    }

    /** Runs blocking work in the background, once the limit allows it. */
    public <T> CompletionStage<T> run(Limit limit, Work<T> work) {
        return limit(limit, () -> run(work));
    }

    /** Starts asynchronous work once the limit allows it. The work counts until its stage completes. */
    public <T> CompletionStage<T> limit(Limit limit, Supplier<? extends CompletionStage<T>> work) {
        return permits.computeIfAbsent(limit, kind -> new AsyncPermits(kind.atOnce))
                .run(work);
    }

    /** Starts a job that finishes when the stage returned by {@code work} completes. */
    Job start(String request, String by, Caller caller, Role role, Function<Job, ? extends CompletionStage<?>> work) {
        Job job = new Job(UUID.randomUUID().toString(), request, by, caller, role);
        synchronized (jobs) {
            forgetOld();
            jobs.put(job.id(), job);
        }
        Measurements.time(Measurements.Timed.API_JOB, () -> work.apply(job)).whenComplete((result, failure) -> {
            if (failure == null) {
                job.finish(result);
            } else {
                job.fail(Failures.toClusterException(failure));
            }
        });
        return job;
    }

    /** Finds a job by its id, or by a prefix that only its id has. */
    Job get(String id, Caller caller) {
        synchronized (jobs) {
            if (jobs.containsKey(id) && jobs.get(id).isListedFor(caller)) {
                return jobs.get(id);
            }
            List<String> matches = jobs.keySet().stream()
                    .filter(full -> full.startsWith(id) && jobs.get(full).isListedFor(caller))
                    .toList();
            if (matches.isEmpty()) {
                throw new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "job " + id
                                + " does not exist on this node: use an id from 'stardust job ls'. A restart of the node clears its jobs");
            }
            if (matches.size() > 1) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "the ids of " + matches.size() + " jobs start with '" + id
                                + "': give more of the id that 'stardust job ls' shows");
            }
            return jobs.get(matches.get(0));
        }
    }

    /** Returns the jobs, oldest first. */
    Api.JobSummary[] list(boolean onlyRunning, Caller caller) {
        synchronized (jobs) {
            return jobs.values().stream()
                    .filter(job -> job.isListedFor(caller))
                    .map(Job::summary)
                    .filter(job -> !onlyRunning || job.finished() == null)
                    .toArray(Api.JobSummary[]::new);
        }
    }

    private void forgetOld() {
        Iterator<Job> oldest = jobs.values().iterator();
        while (jobs.size() >= MAX_JOBS && oldest.hasNext()) {
            if (oldest.next().isFinished()) {
                oldest.remove();
            }
        }
        if (jobs.size() >= MAX_JOBS) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "this node is already running " + MAX_JOBS + " jobs, which is the limit: try again later");
        }
    }
}
