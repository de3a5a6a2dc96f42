package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.BarrierRequest;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.worker.protocol.BaseExport;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** One VM's side of the {@link BarrierRequest}s. The snapshot fails if they stop arriving. Thread-safe. */
public final class SnapshotBarrier {
    private static final long POLL_MS = 2_000;

    /** Shorter than the worker's limit, which is for a node that has died. */
    private static final long SILENCE_MS = BaseExport.HOLD_LIMIT_MS * 2 / 3;

    private final String vm;
    private final long silenceMs;
    private final CompletableFuture<Void> ready = new CompletableFuture<>();
    private final CompletableFuture<Void> mayPause = new CompletableFuture<>();
    private final CompletableFuture<Void> paused = new CompletableFuture<>();
    private final CompletableFuture<Void> mayCapture = new CompletableFuture<>();
    private final AtomicLong requests = new AtomicLong();

    public SnapshotBarrier(String vm) {
        this(vm, SILENCE_MS);
    }

    SnapshotBarrier(String vm, long silenceMs) {
        this.vm = vm;
        this.silenceMs = silenceMs;
        expectRequest();
    }

    private void expectRequest() {
        long seen = requests.incrementAndGet();
        Background.shared().after("snapshot-barrier", silenceMs, () -> {
            if (requests.get() == seen) {
                fail(new ClusterException(ErrorCode.REFUSED, "the leader has stopped responding"));
            }
        });
    }

    private void fail(Throwable why) {
        Stream.of(ready, mayPause, paused, mayCapture).forEach(step -> step.completeExceptionally(why));
    }

    /** Completes, in either way, when no further request has an effect. */
    public CompletionStage<Void> ended() {
        return mayCapture;
    }

    /** Completes when the VM may be captured. */
    CompletionStage<Void> pass(Supplier<CompletionStage<?>> pause) {
        ready.complete(null);
        return mayPause.thenCompose(allReady -> pause.get())
                .whenComplete((done, failure) -> {
                    if (failure == null) {
                        paused.complete(null);
                    } else {
                        fail(failure);
                    }
                })
                .thenCompose(done -> mayCapture);
    }

    public CompletionStage<VmReply> handle(BarrierRequest.Step step) {
        expectRequest();
        return switch (step) {
            case AWAIT_READY ->
                reply(ready)
                        .completeOnTimeout(
                                VmReply.failed(vm, ErrorCode.TIMEOUT, "it is not ready"),
                                POLL_MS,
                                TimeUnit.MILLISECONDS);
            case PAUSE -> {
                mayPause.complete(null);
                yield reply(paused);
            }
            case CAPTURE -> {
                var unused = paused.thenRun(() -> mayCapture.complete(null));
                yield reply(mayCapture);
            }
            case CANCEL -> {
                fail(new ClusterException(ErrorCode.REFUSED, "the snapshot was cancelled"));
                yield CompletableFuture.completedStage(VmReply.done(vm));
            }
        };
    }

    private CompletableFuture<VmReply> reply(CompletableFuture<Void> step) {
        return step.handle((done, failure) ->
                failure == null ? VmReply.done(vm) : VmReply.failed(vm, ErrorCode.REFUSED, Causes.text(failure)));
    }
}
