package dev.stardust.ops.api;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.resource.Api;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/** Something that takes longer than a request: clients poll it by id. Updated by one thread, read by many. */
public final class Job {
    private final String id;
    private final Set<Runnable> waiting = ConcurrentHashMap.newKeySet();
    private volatile long done;
    private volatile long total;
    private volatile Object result = Map.of();
    private volatile String state = "running";
    private volatile String code = "";
    private volatile String message = "";
    private volatile ClusterException refusal;

    /** One that has just begun. */
    public Job(String id) {
        this.id = id;
    }

    String id() {
        return id;
    }

    /** Progress in bytes. */
    public void progress(long doneBytes, long totalBytes) {
        total = totalBytes;
        done = doneBytes;
    }

    /** What is known so far; must not be changed afterwards. */
    public void partial(Object soFar) {
        result = soFar;
    }

    void finish(Object finalResult) {
        result = finalResult;
        state = "done";
        wake();
    }

    void fail(ClusterException why) {
        refusal = why;
        code = why.code().name();
        message = why.getMessage();
        state = "failed";
        wake();
    }

    private void wake() {
        waiting.forEach(Runnable::run);
    }

    /** How it stands as soon as it has ended, or after so long. */
    CompletionStage<Api.JobState> showWithin(long ms) {
        CompletableFuture<Void> due = new CompletableFuture<>();
        Runnable wake = () -> due.complete(null);
        waiting.add(wake);
        if (ms == 0 || ended()) {
            waiting.remove(wake);
            return CompletableFuture.completedStage(show());
        }
        // Not on the thread that ends the job, nor on the one of all timers: the answer is written to a socket.
        return due.completeOnTimeout(null, ms, TimeUnit.MILLISECONDS).thenApplyAsync(now -> {
            waiting.remove(wake);
            return show();
        });
    }

    /** Why it failed, null if it did not. */
    ClusterException refusal() {
        return refusal;
    }

    boolean ended() {
        return !state.equals("running");
    }

    Api.JobState show() {
        // The state is read first: a job seen as done has its final result.
        String now = state;
        return new Api.JobState(id, now, done, total, code, message, Api.JSON.valueToTree(result));
    }
}
