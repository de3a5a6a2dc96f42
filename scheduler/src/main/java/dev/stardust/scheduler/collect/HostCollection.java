package dev.stardust.scheduler.collect;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.Marking;
import dev.stardust.chunk.store.SweepReport;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.registry.Registry;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.WatchEvent;
import dev.stardust.vm.actor.LocalRoots;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Roots;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** A host's part in collections, step by step as {@link Collector} asks. Known as {@code /user/collection}. */
public final class HostCollection implements AutoCloseable {
    /** The name under which a node spawns it. */
    public static final String NAME = "collection";

    /** So many roots fit a message. */
    static final int PAGE = 2_000;

    /** What is done. */
    public enum Verb {
        /** From now on all stays that is put, asked for or named. */
        BEGIN,
        /** Work that goes on now is waited for. */
        HOLD,
        /** Done once that has ended. */
        SETTLE,
        /** Tells what only this host knows to be needed. */
        TELL,
        /** Takes what others have told. */
        KEEP,
        /** Marks all that is needed; is asked again until it is done. */
        MARK,
        /** Frees the rest; likewise. */
        FREE,
        /** It is over, or given up. */
        END
    }

    /**
     * Do that.
     *
     * @param id of the collection
     * @param from number of the first root to tell
     */
    public record Step(String id, Verb verb, int from, List<String> roots, ActorRef<Answer> replyTo)
            implements ClusterMessage {}

    /**
     * What came of it.
     *
     * @param error empty if nothing went wrong
     */
    public record Answer(boolean done, List<String> roots, long freedBytes, String error) implements ClusterMessage {
        static Answer of(boolean done) {
            return new Answer(done, List.of(), 0, "");
        }
    }

    private final Registry registry;
    private final ChunkNode chunks;
    private final Path data;
    private final ExecutorService thread = Daemons.one("collection");
    private final ExecutorService freeing = Daemons.one("collection-free");

    /** Of the thread alone. */
    private Run run;

    private final class Run {
        private final String id;
        private final Marking marking = chunks.store().mark();
        private final Roots local = new Roots();

        /** With all that was named at any time since it began: what was read then may be named again. Guarded by this. */
        private final Roots all = new Roots();

        private final Registry.Watch watch = registry.watch(events -> events.forEach(this::hear));
        private volatile String spoiled = "";
        private CompletableFuture<Boolean> marked;
        private CompletableFuture<SweepReport> freed;

        Run(String id) throws IOException {
            this.id = id;
        }

        private synchronized void hear(WatchEvent event) {
            try {
                // Each batch of a volume's copy is put anew, and a later entry names all that are needed.
                if (event instanceof WatchEvent.Written written
                        && !written.entry().key().startsWith(Kind.REPLICAS.key(""))) {
                    all.add(written.entry());
                } else if (event instanceof WatchEvent.Resync) {
                    spoiled = "it has missed changes of the registry: try again";
                }
            } catch (ClusterException e) {
                spoiled = e.getMessage();
            }
        }

        void read(Roots into) {
            RegistryState state = registry.current().toCompletableFuture().join();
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
                Roots needed;
                synchronized (this) {
                    needed = all.copy();
                }
                if (!spoiled.isEmpty()) {
                    throw new IOException(spoiled);
                }
                needed.forEach(chunks.tier(), marking::keep);
                return true;
            } catch (IOException e) {
                throw new UncheckedIOException(e.getMessage(), e);
            }
        }

        SweepReport free() {
            try {
                return marking.free();
            } catch (IOException e) {
                throw new UncheckedIOException(e.getMessage(), e);
            }
        }
    }

    /** @param data the node's data folder */
    public HostCollection(Registry registry, ChunkNode chunks, Path data) {
        this.registry = registry;
        this.chunks = chunks;
        this.data = data;
    }

    /** The actor that serves it. */
    public Behavior<Step> behavior() {
        return Behaviors.receiveMessage(step -> {
            thread.execute(() -> step.replyTo().tell(answer(step)));
            return Behaviors.same();
        });
    }

    private Answer answer(Step step) {
        try {
            if (step.verb() != Verb.BEGIN && (run == null || !run.id.equals(step.id()))) {
                throw new IOException("its node was restarted, or another collection has begun: try again");
            }
            return take(step);
        } catch (IOException | RuntimeException e) {
            return new Answer(false, List.of(), 0, Causes.text(e));
        }
    }

    private Answer take(Step step) throws IOException {
        switch (step.verb()) {
            case BEGIN -> {
                end();
                run = new Run(step.id());
                run.read(run.all);
                LocalRoots.addTo(run.local, data);
            }
            case HOLD -> run.marking.hold();
            case SETTLE -> {
                return Answer.of(run.marking.isSettled());
            }
            case TELL -> {
                if (step.from() == 0) {
                    LocalRoots.addTo(run.local, data);
                }
                List<String> told = run.local.told();
                int to = Math.min(told.size(), step.from() + PAGE);
                return new Answer(to == told.size(), List.copyOf(told.subList(step.from(), to)), 0, "");
            }
            case KEEP -> run.keep(step.roots());
            case MARK -> {
                run.marked = run.marked == null ? CompletableFuture.supplyAsync(run::mark, freeing) : run.marked;
                return Answer.of(run.marked.isDone() && run.marked.join());
            }
            case FREE -> {
                Run now = run;
                run.freed = run.freed == null ? run.marked.thenApplyAsync(marked -> now.free(), freeing) : run.freed;
                return run.freed.isDone()
                        ? new Answer(true, List.of(), run.freed.join().freedBytes(), "")
                        : Answer.of(false);
            }
            case END -> end();
        }
        return Answer.of(true);
    }

    private void end() {
        if (run != null) {
            run.watch.close();
            run = null;
        }
    }

    @Override
    public void close() {
        thread.shutdownNow();
        freeing.shutdownNow();
    }
}
