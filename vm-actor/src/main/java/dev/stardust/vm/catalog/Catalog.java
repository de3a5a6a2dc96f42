package dev.stardust.vm.catalog;

import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.cluster.protocol.WireVersion;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Registry;
import dev.stardust.cluster.registry.WatchEvent;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;

/** A node's live {@link Picture} of the registry, fed by what the registry tells of its changes. */
public final class Catalog {
    private static final long LOOK_LIMIT_MS = 1_000;

    private final Registry registry;
    private volatile Picture picture = Picture.EMPTY;
    private volatile Supplier<Runnable> holds = () -> () -> {};

    private Catalog(Registry registry) {
        this.registry = registry;
        registry.watch(this::take); // Ends with the registry.
        take(List.of(new WatchEvent.Resync(0)));
    }

    /** Follows the registry for as long as that is open. */
    public static Catalog of(Registry registry) {
        return new Catalog(registry);
    }

    /** All that one transaction changed at once: nobody sees half of it. */
    private synchronized void take(List<WatchEvent> events) {
        boolean missedSome = events.stream().anyMatch(WatchEvent.Resync.class::isInstance);
        picture = missedSome ? Picture.of(registry.now()) : picture.after(events);
    }

    /** What this node has seen so far, at once; the newest moments may be missing. */
    public Picture now() {
        return picture;
    }

    /** What there is, with all that was written before the call: asks the leader how far it is, and no more. */
    public CompletionStage<Picture> current() {
        return registry.current().thenApply(state -> picture);
    }

    /** The newest that is to be had within a moment, to be looked at: also there when no majority of the voters is. */
    public CompletionStage<Picture> shown() {
        return registry.leader().isEmpty()
                ? CompletableFuture.completedFuture(picture)
                : current()
                        .toCompletableFuture()
                        .copy()
                        .orTimeout(LOOK_LIMIT_MS, TimeUnit.MILLISECONDS)
                        .exceptionally(failure -> picture);
    }

    /**
     * Decides by the current picture, and writes if what it was decided by is still so; else begins again.
     *
     * @see Registry#change
     */
    public <T> CompletionStage<T> change(String what, Function<Picture, Change<T>> decide) {
        return registry.change(what, state -> decide.apply(picture));
    }

    /**
     * Whether the node that leads is of a version that takes no wishes of today's. Then each node sees its own through: what
     * the registry compares still holds, but two of them may give away the same room.
     */
    public boolean isLeaderOlder() {
        return registry.leader()
                .map(id -> picture.hosts().get(id))
                .filter(host -> host.speaks() < WireVersion.CURRENT)
                .isPresent();
    }

    /** From now on {@link #holding} keeps the chunks of that store's cluster. */
    public void holdBy(ChunkStore store) {
        holds = () -> store.lease()::close;
    }

    /** Does what makes or reads chunks that no entry names yet, or any more: no collection frees anything before it has ended. */
    public <T> CompletionStage<T> holding(Supplier<CompletionStage<T>> work) {
        Runnable release = holds.get();
        try {
            return work.get().whenComplete((done, failure) -> release.run());
        } catch (RuntimeException e) {
            release.run();
            throw e;
        }
    }

    /** The term in which this node leads, empty when it does not. */
    public OptionalLong leaderTerm() {
        return registry.leaderTerm();
    }
}
