package dev.stardust.vm.storage.mirror;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.storage.mirror.core.CopyProgress;
import dev.stardust.vm.storage.mirror.core.CopyRecord;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.mirror.MirrorMessage.Hello;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;

/** Makes a standby copy fit for the primary that greets it: creates it, or lets it follow a disk that has grown. */
final class StandbyPreparation {
    /** The primary gives up on its greeting soon after this time, and greets again. */
    private static final long FETCH_WAIT_MS = 3_000;

    private final String name;
    private final MirrorContext context;
    private final MirrorTraffic traffic;
    private final Runnable progress;
    private ChunkId fetched;
    private CompletableFuture<Boolean> fetch;

    StandbyPreparation(String name, MirrorContext context, MirrorTraffic traffic, Runnable progress) {
        this.traffic = traffic;
        this.name = name;
        this.context = context;
        this.progress = progress;
    }

    /** Creates a blank copy. */
    void create(Hello hello) throws IOException {
        CopyPaths paths = context.files().standby(hello.copy());
        ChunkId origin = fetchedOrigin(hello);
        context.files().delete(paths);
        Optional<CopyRecord> earlier = context.records().find(name, hello.copy());
        context.records()
                .store(CopyRecord.blank(hello)
                        .promising(earlier.map(CopyRecord::promised).orElse(0L)));
        context.files().create(paths, origin, hello.sizeBytes());
        CopyFiles.identify(paths, hello.copy());
    }

    /** A VM's disk must have the manifest of its spec. A volume may have any. */
    void adapt(Hello hello, OwnCopies.Found copy) throws IOException {
        long sizeBytes = CopyFiles.sizeBytes(copy.paths());
        boolean ofVm = DiskReplicas.parse(name).isPresent();
        if (sizeBytes > hello.sizeBytes()) {
            context.records().store(copy.record().failed());
            throw new IOException("its copy is larger");
        }
        if (ofVm && !SharedMaps.rootOf(copy.paths().extents()).hex().equals(hello.origin())) {
            context.files().rebase(copy.paths(), fetchedOrigin(hello));
        } else if (sizeBytes < hello.sizeBytes()) {
            context.files().extend(copy.paths(), hello.sizeBytes());
        }
    }

    /** The fetch continues in the background if it takes long. */
    private ChunkId fetchedOrigin(Hello hello) throws IOException {
        ChunkId origin = ChunkId.ofHex(hello.origin());
        if (origin.isZero()) {
            return origin;
        }
        if (!origin.equals(fetched)) {
            fetched = origin;
            fetch = CompletableFuture.supplyAsync(
                    () -> fetchNow(origin), Background.shared().executor("mirror-origin"));
        }
        boolean done = true;
        try {
            done = fetch.copy()
                    .completeOnTimeout(false, FETCH_WAIT_MS, TimeUnit.MILLISECONDS)
                    .join();
        } catch (CompletionException e) {
            throw new IOException("it cannot fetch the disk's chunks: " + Causes.text(e), e);
        } finally {
            fetched = done ? null : fetched;
        }
        if (!done) {
            throw new IOException("it is fetching the disk's chunks");
        }
        return origin;
    }

    private void fetched(CopyProgress soFar, long bytes) throws IOException {
        progress.run();
        Optional<CopyTransfer> move = traffic.to(context.self());
        if (move.isPresent()) {
            move.get().report(name, soFar);
            move.get().received(bytes);
            traffic.awaitMove(context.self(), bytes);
        }
    }

    private boolean fetchNow(ChunkId origin) {
        try {
            context.files().fetch(origin, this::fetched);
            return true;
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }
}
