package dev.stardust.ops.api;

import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Api;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** The long-running API jobs of a node, by id. When the table is full, the oldest finished jobs are dropped. */
final class JobTable {
    private static final int MAX_JOBS = 500;
    private final Map<String, Job> jobs = new LinkedHashMap<>();

    /** Starts a job that finishes when the stage returned by {@code work} completes. */
    Job start(String request, String by, Function<Job, ? extends CompletionStage<?>> work) {
        Job job = new Job(UUID.randomUUID().toString(), request, by);
        synchronized (jobs) {
            forgetOld();
            jobs.put(job.id(), job);
        }
        Measurements.time(Measurements.Timed.API_JOB, () -> work.apply(job)).whenComplete((result, failure) -> {
            if (failure == null) {
                job.finish(result);
            } else {
                fail(job, failure);
            }
        });
        return job;
    }

    /** Finds a job by its id, or by a prefix that only its id has. */
    Job get(String id) {
        synchronized (jobs) {
            if (jobs.containsKey(id)) {
                return jobs.get(id);
            }
            List<String> matches =
                    jobs.keySet().stream().filter(full -> full.startsWith(id)).toList();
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
    Api.JobSummary[] list(boolean onlyRunning) {
        synchronized (jobs) {
            return jobs.values().stream()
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

    private static void fail(Job job, Throwable failure) {
        job.fail(Failures.toClusterException(failure));
    }
}
