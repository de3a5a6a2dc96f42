package dev.stardust.migration.postcopy;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.migration.core.Attempt;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.lifecycle.PostCopyVms;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostState;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;

/**
 * One incoming post-copy migration: runs its {@link PageFetcher}, keeps the source informed, and destroys the machine
 * if the source is lost. Thread-safe; no method blocks.
 */
public final class PostCopy {
    private static final long TICK_MS = 100;
    private static final int TICKS_PER_REPORT = 5;
    public static final Duration REPORT_TIMEOUT = Duration.ofSeconds(2);

    /** The guest counts as blocked when no page has arrived for this long. */
    private static final long BLOCKED_MS = 1_000;

    /** A node can take longer to restart than its lease lasts, while its worker still has the memory. */
    private static final long DEAD_SOURCE_MS = 60_000;

    /**
     * The state that is reported to the source.
     *
     * @param session the stream that the source should serve pages on; null if it is connected
     * @param running whether the guest has resumed on the target
     * @param totalPages the pages that were missing at the pause, or when the target's node was restarted
     */
    public record Progress(String session, boolean running, long donePages, long totalPages, long bytes) {}

    /** Reaches the source's node. */
    @FunctionalInterface
    public interface Source {
        /** Returns false if the source has lost the guest's memory. */
        CompletionStage<Boolean> report(Attempt attempt, Progress progress);
    }

    /** The services of the target host. {@code streams} opens a connection to its media driver. */
    public record Host(
            StateCache stateCache,
            Source source,
            Workers workers,
            PostCopyVms vms,
            Supplier<StreamTransport> streams) {}

    private final Host host;
    private final Attempt attempt;
    private final String sourceName;
    private final PageFetcher fetcher;
    private final Lane clock = Background.shared().lane("post-copy");
    private final CompletableFuture<Optional<String>> ended = new CompletableFuture<>();
    private final AtomicReference<CompletableFuture<PostCopyVms.Hold>> hold = new AtomicReference<>();
    private volatile String lost;

    // Used only on the clock's thread.
    private int ticks;
    private boolean blocked;

    /** Starts to fetch. The VM must have an incomplete memory. Blocks briefly. */
    public static PostCopy start(Host host, Attempt attempt) throws IOException {
        PostCopy copy = new PostCopy(host, attempt);
        copy.clock.every(TICK_MS, "reporting the progress of a post-copy migration", copy::tick);
        Background.shared().run("post-copy-" + attempt.vm(), copy::fetch);
        return copy;
    }

    private PostCopy(Host host, Attempt attempt) throws IOException {
        this.host = host;
        this.attempt = attempt;
        sourceName = host.stateCache().now().hostName(attempt.source());
        fetcher = new PageFetcher(attempt.vm(), host.vms().open(attempt.vm()), host.streams());
    }

    /** Completes when no more pages are needed, or with the reason why the guest's memory is lost. */
    public CompletionStage<Optional<String>> ended() {
        return ended;
    }

    /** Stops fetching for a machine that is about to be destroyed, and may be waiting for a page. */
    public void abandon() {
        host.workers().mayHang(attempt.vm(), waiting());
        fetcher.stop();
    }

    /** Stops fetching, and leaves the rest to the next node process. */
    public void suspend() {
        clock.shutdown();
        fetcher.stop();
    }

    private String waiting() {
        String diskFailure = fetcher.status().diskFailure();
        return diskFailure == null
                ? "waiting for memory pages from " + sourceName
                : "waiting until its memory can be stored: " + diskFailure;
    }

    /** Reports the VM as running, and shields it from other operations until its memory is complete. */
    public CompletionStage<?> running(VmRecord record) {
        CompletableFuture<PostCopyVms.Hold> taken = new CompletableFuture<>();
        if (hold.compareAndSet(null, taken)) {
            report();
            host.vms().running(record, activity()).whenComplete((held, failure) -> {
                if (failure != null) {
                    hold.set(null);
                    taken.completeExceptionally(failure);
                    return;
                }
                taken.complete(held);
                var unused = ended.whenComplete((outcome, failed) -> held.release());
            });
        }
        return Objects.requireNonNullElse(hold.get(), taken);
    }

    private String activity() {
        PageFetcher.Status now = fetcher.status();
        return "loading its memory from " + sourceName
                + (now.totalPages() == 0 ? "" : ", " + 100 * now.donePages() / now.totalPages() + "%");
    }

    private void fetch() {
        boolean complete = false;
        try {
            complete = fetcher.run();
        } catch (IOException e) {
            lost = "this host cannot store the guest's memory: " + e.getMessage();
        }
        if (clock.isShutdown()) {
            return;
        }
        boolean isLost = !complete && lost != null;
        clock.shutdownAndWait(REPORT_TIMEOUT.toMillis());
        if (complete && blocked) {
            host.workers().mayHang(attempt.vm(), "");
        }
        if (isLost) {
            host.workers().mayHang(attempt.vm(), waiting());
        }
        report().handle((answer, failure) -> ended.complete(Optional.ofNullable(isLost ? lost : null)));
    }

    private void tick() {
        PageFetcher.Status now = fetcher.status();
        if (host.workers().machine(attempt.vm()).isEmpty() || !host.vms().isIncomplete(attempt.vm())) {
            fetcher.stop(); // The VM was stopped.
            return;
        }
        if (blocked || now.silentMs() > BLOCKED_MS) {
            blocked = now.silentMs() > BLOCKED_MS;
            host.workers().mayHang(attempt.vm(), blocked ? waiting() : "");
        }
        ClusterState cluster = host.stateCache().now();
        boolean removed = !cluster.hosts().containsKey(attempt.source());
        if (now.silentMs() > (removed ? PageFetcher.SILENCE_MS : DEAD_SOURCE_MS)
                && (removed || cluster.stateOf(attempt.source()) == HostState.DEAD)) {
            lose("was lost");
        }
        if (now.session() != null || ticks++ % TICKS_PER_REPORT == 0) {
            Optional.<CompletionStage<PostCopyVms.Hold>>ofNullable(hold.get())
                    .ifPresent(taken -> taken.thenAccept(held -> held.describe(activity())));
            report().thenAccept(hasMemory -> {
                if (!hasMemory) {
                    lose("lost its copy of the VM");
                }
            });
        }
    }

    private void lose(String what) {
        lost = "its memory is incomplete: the source host " + sourceName + " " + what + " during a post-copy migration";
        fetcher.stop();
    }

    private CompletionStage<Boolean> report() {
        PageFetcher.Status now = fetcher.status();
        return host.source()
                .report(
                        attempt,
                        new Progress(
                                now.session(), hold.get() != null, now.donePages(), now.totalPages(), now.bytes()));
    }
}
