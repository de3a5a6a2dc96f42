package dev.stardust.migration.actor;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.migration.actor.OfferedIndexes.Index;
import dev.stardust.migration.worker.MigrationOps;
import dev.stardust.vm.host.service.MigrationCache;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.BiFunction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets a live migration skip the memory pages that the target already has. The target indexes those pages and names the
 * index in its session; the source downloads the index for its worker. After any error here, the pages are simply sent.
 *
 * <p>The files are kept in the worker's private directory. Otherwise the VM's QEMU could request the pages of other
 * VMs.
 */
public record PageOffers(MigrationCache left, Executor blocking) {
    private static final Logger LOG = LoggerFactory.getLogger(PageOffers.class);
    private static final Duration QUICK = Duration.ofSeconds(15);

    /** Beyond this time, sending the pages is probably faster than waiting. */
    private static final long TIMEOUT_S = 10;

    /** A large guest gets more time, as long as that still beats a link of 10 Gbit/s. */
    private static final int MIB_PER_EXTRA_S = 1024;

    /**
     * Extra fields in a session's JSON: an {@link Index}, and the {@code inPlace} flag of {@link MigrationOps.Known}.
     */
    private static final String INDEX = "pageIndex";

    private static final String IN_PLACE = "pagesInPlace";

    private static final Offer NONE = new Offer(null, List.of(), null, false);

    /**
     * The target's files of reusable pages, and their index.
     *
     * @param directory the directory that holds those of the files that are links
     */
    record Offer(Path directory, List<Path> files, Index index, boolean inPlace) {}

    /**
     * Target: finds the files that probably hold pages of an incoming VM. This may take longer than creating its
     * machine.
     *
     * @param mayMap whether the machine may map such a file as its RAM
     */
    CompletionStage<Offer> gather(ResolvedSpec vm, OfferedIndexes indexes, boolean mayMap) {
        Path directory = left.newLinkDirectory(vm);
        return left.borrowFor(vm)
                .toCompletableFuture()
                .completeOnTimeout(null, timeoutS(vm), TimeUnit.SECONDS)
                .thenCompose(borrowed -> withTimeout(
                        vm.name(), timeoutS(vm), directory, NONE, () -> offer(vm, directory, indexes, mayMap)));
    }

    /** Target: opens a stream that may refer to pages of these files, and returns its session with the index added. */
    CompletionStage<String> receive(
            Offer offer, RemoteMachine machine, BiFunction<List<String>, Boolean, CompletionStage<String>> open) {
        if (offer.index() == null) {
            return open.apply(List.of(), false);
        }
        Path directory = directory(machine);
        return withTimeout(machine.name(), TIMEOUT_S, directory, List.<String>of(), () -> moved(offer, directory))
                .thenCompose(files -> open.apply(files, offer.inPlace())
                        .thenApply(session -> files.isEmpty()
                                ? session
                                : JsonFields.with(session, Map.of(IN_PLACE, offer.inPlace(), INDEX, offer.index()))))
                .whenCompleteAsync((session, failure) -> delete(directory), blocking);
    }

    private static List<String> moved(Offer offer, Path directory) throws IOException {
        Files.move(offer.directory(), directory, StandardCopyOption.ATOMIC_MOVE);
        return offer.files().stream()
                .map(file -> file.startsWith(offer.directory()) ? directory.resolve(file.getFileName()) : file)
                .map(Path::toString)
                .toList();
    }

    /** Releases an unused offer. */
    void forget(Offer offer) {
        if (offer.index() != null) {
            blocking.execute(() -> delete(offer.directory()));
        }
    }

    private static Path directory(RemoteMachine machine) {
        return machine.workerDirectory().resolve("known-" + UUID.randomUUID());
    }

    private Offer offer(ResolvedSpec vm, Path directory, OfferedIndexes indexes, boolean mayMap) throws IOException {
        List<Path> files = left.like(vm, Files.createDirectories(directory));
        Index index = files.isEmpty() ? null : indexes.of(vm.name(), pages(vm), files);
        if (index == null || index.bytes() == 0) {
            delete(directory);
            return NONE;
        }
        return new Offer(directory, files, index, mayMap && left.giveAsRam(vm, files));
    }

    /**
     * Source: caches the memory of a departed VM. It is indexed in the background, so that a migration back need not
     * wait for that.
     */
    CompletionStage<?> keep(
            ResolvedSpec vm, RemoteMachine machine, OfferedIndexes indexes, CompletionStage<?> destroyed) {
        return left.keepDeparting(vm, machine, destroyed).thenRun(() -> left.whenCached(vm)
                .thenRunAsync(
                        () -> {
                            try {
                                Path copy = left.file(vm);
                                if (Files.exists(copy)) {
                                    indexes.of(vm.name(), pages(vm), List.of(copy));
                                }
                            } catch (IOException e) {
                                LOG.info(
                                        "cannot index the cached memory of VM {}; will retry when the VM returns: {}",
                                        vm.name(),
                                        e.toString());
                            }
                        },
                        blocking));
    }

    /**
     * Source: downloads the index that the session names, and passes it to the worker once that has started sending.
     */
    CompletionStage<?> send(
            ResolvedSpec vm, RemoteMachine machine, String session, IndexSource target, CompletionStage<?> started) {
        JsonNode told = Json.read(session, JsonNode.class);
        if (!told.has(INDEX)) {
            return started;
        }
        Path directory = directory(machine);
        return withTimeout(
                        machine.name(),
                        timeoutS(vm),
                        directory,
                        null,
                        () -> fetch(
                                told,
                                target,
                                pages(vm),
                                Files.createDirectory(directory).resolve("index")))
                .thenCompose(known -> started.thenCompose(done -> known == null
                        ? CompletableFuture.completedStage(null)
                        : machine.request(MigrationOps.SEND_KNOWN, known, QUICK).exceptionally(failure -> {
                            logNoReuse(machine.name(), failure);
                            return null;
                        })))
                .whenCompleteAsync((done, failure) -> delete(directory), blocking);
    }

    private static MigrationOps.Known fetch(JsonNode session, IndexSource target, long guestPages, Path index)
            throws IOException {
        Index told = Json.read(session.get(INDEX).toString(), Index.class);
        IndexDownload.write(target, told, guestPages, index);
        return new MigrationOps.Known(
                index.toString(), told.key(), session.path(IN_PLACE).asBoolean());
    }

    private static long pages(ResolvedSpec vm) {
        return (long) vm.mappedMib() << 20 >> DirtyBitmap.PAGE_SHIFT;
    }

    private static long timeoutS(ResolvedSpec vm) {
        return TIMEOUT_S + vm.memoryMib() / MIB_PER_EXTRA_S;
    }

    private interface Work<T> {
        T get() throws IOException;
    }

    private <T> CompletionStage<T> withTimeout(String vm, long timeoutS, Path directory, T otherwise, Work<T> work) {
        CompletableFuture<T> working = CompletableFuture.supplyAsync(
                () -> {
                    try {
                        return work.get();
                    } catch (IOException e) {
                        throw new UncheckedIOException(Causes.text(e), e);
                    }
                },
                blocking);
        return working.copy().orTimeout(timeoutS, TimeUnit.SECONDS).exceptionally(failure -> {
            logNoReuse(vm, failure);
            var unused = working.whenCompleteAsync((late, failed) -> delete(directory), blocking);
            return otherwise;
        });
    }

    private static void logNoReuse(String vm, Throwable why) {
        LOG.info(
                "VM {}: cannot reuse pages that the target already has, so all pages are sent: {}",
                vm,
                Causes.text(why));
    }

    private static void delete(Path directory) {
        try {
            FileTree.delete(directory);
        } catch (IOException e) {
            LOG.warn("cannot delete {}: {}", directory, e.getMessage());
        }
    }
}
