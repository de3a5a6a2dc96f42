package dev.stardust.scheduler.collect;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.Marking;
import dev.stardust.chunk.store.Root;
import dev.stardust.chunk.store.SweepReport;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.WatchEvent;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.boot.LayerFiles;
import dev.stardust.vm.host.service.LocalRoots;
import dev.stardust.vm.state.Roots;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * Executes one host's part of a mark-and-sweep garbage collection of chunks, one step at a time as {@link Collector}
 * requests. Its actor is {@code /user/collection}.
 */
public final class HostCollection implements AutoCloseable {
    /** The actor's name. */
    public static final String NAME = "collection";

    /** The number of roots that fit in one message. */
    static final int PAGE = 2_000;

    /** The {@link Step#from} of a {@link Verb#BEGIN} whose collection any other collection may replace. */
    static final int AUTOMATIC = 1;

    private static final long ABANDONED_AFTER_NS = TimeUnit.MINUTES.toNanos(2);

    /** The steps of a collection, in order. */
    public enum Verb {
        /**
         * From now on, keep every chunk that is written, requested or referenced. Replaces an automatic collection.
         * The host reports "not done" while another requested collection runs, or any collection frees chunks.
         */
        BEGIN,
        /** Record the work that is running now, in order to wait for it. */
        HOLD,
        /** Report whether that work has finished. */
        SETTLE,
        /** Report the roots that only this host knows. */
        TELL,
        /** Accept the roots that all hosts reported. */
        KEEP,
        /** Mark all reachable chunks. Repeated until the host reports that it is done. */
        MARK,
        /** Free the unmarked chunks. Repeated until the host reports that it is done. */
        FREE,
        /** Finish or cancel the collection. */
        END
    }

    /**
     * A request to execute one step.
     *
     * @param id the id of the collection
     * @param from for {@link Verb#TELL}, the index of the first root to report; for {@link Verb#BEGIN}, 1 if the
     *     collection is automatic
     */
    public record Step(String id, Verb verb, int from, List<String> roots, ActorRef<Response> replyTo)
            implements ClusterMessage {}

    /**
     * The result of a step.
     *
     * @param error the error message; empty on success
     */
    public record Response(boolean done, List<String> roots, long freedBytes, String error) implements ClusterMessage {
        static Response of(boolean done) {
            return new Response(done, List.of(), 0, "");
        }
    }

    private final KvStore kvStore;
    private final ChunkNode chunks;
    private final Path data;
    private final Lane lane = Background.shared().lane("collection");
    private final Lane freeing = Background.shared().lane("collection-free");

    /** Written only by the tasks of one lane. */
    private volatile Run run;

    private volatile long lastStepNs;

    /** The latest FREE step. It continues after its collection has ended, and the store starts no other meanwhile. */
    private CompletableFuture<?> lastFreeing = CompletableFuture.completedFuture(null);

    private final class Run {
        private final String id;
        private final boolean automatic;
        private final Marking marking = chunks.store().collector().mark();
        private final Roots local = new Roots();

        /**
         * Includes every root referenced since the collection began, because a root that was read then may be written
         * again. Guarded by this.
         */
        private final Roots all = new Roots();

        private final KvStore.Watch watch = kvStore.watch(events -> events.forEach(this::onEvent));
        private volatile String spoiled = "";
        private volatile Roots needed;
        private CompletableFuture<Boolean> marked;
        private CompletableFuture<SweepReport> freed;
        private long freedLayerBytes;

        Run(String id, boolean automatic) throws IOException {
            this.id = id;
            this.automatic = automatic;
        }

        private synchronized void onEvent(WatchEvent event) {
            try {
                if (event instanceof WatchEvent.Written written) {
                    all.add(written.entry());
                } else if (event instanceof WatchEvent.Resync) {
                    spoiled = "its node missed changes to the cluster state during garbage collection: try again";
                }
            } catch (ClusterException e) {
                spoiled = e.getMessage();
            }
        }

        void read(Roots into) {
            KvState state = kvStore.current().toCompletableFuture().join();
            synchronized (this) {
                state.under("").forEach(into::add);
            }
        }

        synchronized void keep(List<String> roots) {
            roots.forEach(all::addTold);
        }

        boolean mark() {
            try {
                read(all);
                watch.close();
                synchronized (this) {
                    needed = all.copy();
                }
                if (!spoiled.isEmpty()) {
                    throw new IOException(spoiled);
                }
                needed.forEach(chunks.tier(), marking::keep);
                return true;
            } catch (IOException e) {
                throw new UncheckedIOException("garbage collection freed nothing: " + e.getMessage(), e);
            }
        }

        SweepReport free() {
            try {
                freedLayerBytes = LayerFiles.removeUnused(data);
                return marking.free();
            } catch (IOException e) {
                throw new UncheckedIOException(Causes.text(e), e);
            }
        }
    }

    /** @param data the node's data directory */
    public HostCollection(KvStore kvStore, ChunkNode chunks, Path data) {
        this.kvStore = kvStore;
        this.chunks = chunks;
        this.data = data;
    }

    /** Returns the actor that executes the steps. */
    public Behavior<Step> behavior() {
        return Behaviors.receiveMessage(step -> {
            lane.execute(() -> step.replyTo().tell(answer(step)));
            return Behaviors.same();
        });
    }

    /** Returns the roots of all hosts that a collection has marked on this host. */
    Root marked(String id) throws IOException {
        Run current = run;
        if (current == null || !current.id.equals(id)) {
            throw new IOException("another garbage collection has started: try again");
        }
        return current.needed::forEach;
    }

    /** Whether a collection is in progress. One whose node has died never ends, so it counts only for a while. */
    boolean isCollecting() {
        return run != null && System.nanoTime() - lastStepNs < ABANDONED_AFTER_NS;
    }

    ChunkSource pieces() {
        return chunks.tier();
    }

    private Response answer(Step step) {
        try {
            if (run == null || !run.id.equals(step.id())) {
                return Response.of(begin(step));
            }
            lastStepNs = System.nanoTime();
            return execute(step);
        } catch (IOException | RuntimeException e) {
            return new Response(false, List.of(), 0, Causes.text(e));
        }
    }

    /** Returns false if the collection must wait for another one. */
    private boolean begin(Step step) throws IOException {
        if (step.verb() != Verb.BEGIN) {
            throw new IOException("its node was restarted, or another garbage collection has started: try again");
        }
        if (!lastFreeing.isDone() || (isCollecting() && !run.automatic)) {
            return false;
        }
        end();
        lastStepNs = System.nanoTime();
        run = new Run(step.id(), step.from() == AUTOMATIC);
        run.read(run.all);
        LocalRoots.addTo(run.local, data);
        return true;
    }

    private Response execute(Step step) throws IOException {
        switch (step.verb()) {
            case BEGIN -> {} // Repeated while the collection waits for another host.
            case HOLD -> run.marking.hold();
            case SETTLE -> {
                return Response.of(run.marking.isSettled());
            }
            case TELL -> {
                if (step.from() == 0) {
                    LocalRoots.addTo(run.local, data);
                }
                List<String> told = run.local.told();
                int to = Math.min(told.size(), step.from() + PAGE);
                return new Response(to == told.size(), List.copyOf(told.subList(step.from(), to)), 0, "");
            }
            case KEEP -> run.keep(step.roots());
            case MARK -> {
                run.marked = run.marked == null ? CompletableFuture.supplyAsync(run::mark, freeing) : run.marked;
                return Response.of(run.marked.isDone() && run.marked.join());
            }
            case FREE -> {
                Run now = run;
                run.freed = run.freed == null ? run.marked.thenApplyAsync(marked -> now.free(), freeing) : run.freed;
                lastFreeing = run.freed;
                return run.freed.isDone()
                        ? new Response(true, List.of(), run.freed.join().freedBytes() + run.freedLayerBytes, "")
                        : Response.of(false);
            }
            case END -> end();
        }
        return Response.of(true);
    }

    private void end() {
        if (run != null) {
            run.watch.close();
            run = null;
        }
    }

    @Override
    public void close() {
        lane.shutdownNow();
        freeing.shutdownNow();
    }
}
