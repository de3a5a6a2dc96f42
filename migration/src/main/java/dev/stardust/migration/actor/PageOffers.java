package dev.stardust.migration.actor;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.migration.page.KnownPages;
import dev.stardust.migration.worker.MigrationOps;
import dev.stardust.vm.actor.LeftMemories;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.worker.FileTree;
import dev.stardust.vm.worker.RemoteMachine;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A host's part in sparing migrations the pages that their target has. The target puts an index of them into the ring and names that beside
 * its session; the source hands it to its worker. Whatever goes wrong here, pages are sent. Its files lie in the worker's own
 * folder, out of reach of the VM's QEMU, which could else ask for other VMs' pages.
 */
public record PageOffers(LeftMemories left, Supplier<RingTier> ring, Executor blocking) {
    private static final Logger LOG = LoggerFactory.getLogger(PageOffers.class);
    private static final Duration QUICK = Duration.ofSeconds(15);

    /** A ring that lacks a host keeps who puts something into it waiting. */
    private static final long PATIENCE_S = 10;

    /** In the JSON of a session, beside its fields. */
    private static final String FIELD = "knownPages";

    private static final Offer NONE = new Offer(null, List.of(), null);

    /**
     * Files of the target, and the manifest of their index.
     *
     * @param folder has the links among the files
     */
    record Offer(Path folder, List<Path> files, String index) {}

    /** Target: finds the files that are likely to help a VM which is on its way in. That takes longer than to make its machine. */
    CompletionStage<Offer> gather(ResolvedSpec vm) {
        Path folder = left.desk(vm);
        return left.borrowFor(vm)
                .toCompletableFuture()
                .completeOnTimeout(null, PATIENCE_S, TimeUnit.SECONDS)
                .thenCompose(borrowed -> patiently(vm.name(), folder, NONE, () -> offer(vm, folder)));
    }

    /** Target: has a stream opened that may name pages of these files, and gives its session with their index. */
    CompletionStage<String> receive(
            Offer offer, RemoteMachine machine, Function<List<String>, CompletionStage<String>> open) {
        if (offer.index() == null) {
            return open.apply(List.of());
        }
        Path folder = folder(machine);
        return patiently(machine.name(), folder, List.<String>of(), () -> moved(offer, folder))
                .thenCompose(files -> open.apply(files)
                        .thenApply(session -> files.isEmpty()
                                ? session
                                : Json.read(session, ObjectNode.class)
                                        .put(FIELD, offer.index())
                                        .toString()))
                .whenCompleteAsync((session, failure) -> delete(folder), blocking);
    }

    private static List<String> moved(Offer offer, Path folder) throws IOException {
        Files.move(offer.folder(), folder, StandardCopyOption.ATOMIC_MOVE);
        return offer.files().stream()
                .map(file -> file.startsWith(offer.folder()) ? folder.resolve(file.getFileName()) : file)
                .map(Path::toString)
                .toList();
    }

    /** Lets go of one that is not used. */
    void forget(Offer offer) {
        if (offer.index() != null) {
            blocking.execute(() -> delete(offer.folder()));
        }
    }

    private static Path folder(RemoteMachine machine) {
        return machine.workerFolder().resolve("known-" + UUID.randomUUID());
    }

    private Offer offer(ResolvedSpec vm, Path folder) throws IOException {
        List<Path> files = left.like(vm, Files.createDirectories(folder));
        Path index = folder.resolve("index");
        if (files.isEmpty() || KnownPages.write(files, Blake3::hashPages, index) == 0) {
            delete(folder);
            return NONE;
        }
        return new Offer(folder, files, ring.get().keep(index).hex());
    }

    /** Source: tells a worker that has begun to send what the session says of the target's pages. */
    CompletionStage<?> send(RemoteMachine machine, String session) {
        String root = Json.read(session, JsonNode.class).path(FIELD).asText();
        if (root.isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        Path folder = folder(machine);
        return patiently(machine.name(), folder, null, () -> fetch(ChunkId.ofHex(root), folder))
                .thenCompose(index -> index == null
                        ? CompletableFuture.completedStage(null)
                        : machine.request(MigrationOps.SEND_KNOWN, new MigrationOps.Known(index.toString()), QUICK)
                                .exceptionally(ofOlderWorker -> null))
                .whenCompleteAsync((done, failure) -> delete(folder), blocking);
    }

    private Path fetch(ChunkId root, Path folder) throws IOException {
        RingTier chunks = ring.get();
        if (ManifestStore.read(root, chunks).sizeBytes() > KnownPages.MOST_BYTES) {
            throw new IOException("the target's index is too long");
        }
        Path index = Files.createDirectory(folder).resolve("index");
        chunks.copy(root, index);
        return index;
    }

    private interface Work<T> {
        T get() throws IOException;
    }

    private <T> CompletionStage<T> patiently(String vm, Path folder, T otherwise, Work<T> work) {
        CompletableFuture<T> working = CompletableFuture.supplyAsync(
                () -> {
                    try {
                        return work.get();
                    } catch (IOException e) {
                        throw new UncheckedIOException(e.getMessage(), e);
                    }
                },
                blocking);
        return working.copy().orTimeout(PATIENCE_S, TimeUnit.SECONDS).exceptionally(failure -> {
            LOG.info("VM {} is sent whatever its target has of it: {}", vm, Causes.text(failure));
            var unused = working.whenCompleteAsync((late, failed) -> delete(folder), blocking);
            return otherwise;
        });
    }

    private static void delete(Path folder) {
        try {
            FileTree.delete(folder);
        } catch (IOException e) {
            LOG.warn("{} is left: {}", folder, e.getMessage());
        }
    }
}
