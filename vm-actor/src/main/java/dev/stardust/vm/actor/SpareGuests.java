package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.worker.RemoteMachine;
import dev.stardust.vm.worker.Workers;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Emulated guests that wait for the next {@code run --rm}. A new QEMU spends most of a second on translating what Linux does for its first
 * command; so when such a VM goes, another guest goes on from the same saved boot, does that once for nobody, and stands still. The next
 * VM of that kind gets its machine and its folder. It only makes starts faster: whatever goes wrong here, VMs start as ever. For any thread.
 */
final class SpareGuests implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SpareGuests.class);

    /** The scheduler does not count their memory. */
    private static final int MOST = 2;

    private static final long LIFE_MIN = 10;
    private static final long END_MS = 5_000;

    private final LocalVmHost host;
    private final Workers workers;
    private final VmDisks disks;
    private final Executor blocking;

    // Guarded by this.
    private final Map<Sort, Spare> waiting = new LinkedHashMap<>();
    private final Map<String, ResolvedSpec> served = new HashMap<>();
    private boolean closed;

    /** VMs of the same have the same machine. The saved boot says most of that. */
    private record Sort(String memory, String state, List<ResolvedSpec.Disk> disks, List<ResolvedSpec.Nic> networks) {
        static Sort of(ResolvedSpec vm) {
            return new Sort(vm.memory(), vm.state(), vm.disks(), vm.networks());
        }
    }

    private record Spare(String name, CompletableFuture<RemoteMachine> machine) {}

    SpareGuests(LocalVmHost host, Workers workers, VmDisks disks, Executor blocking) {
        this.host = host;
        this.workers = workers;
        this.disks = disks;
        this.blocking = blocking;
    }

    /** The running machine for a VM that goes on from a saved boot and has nothing else of its own, if one waits or soon will. */
    CompletionStage<Optional<RemoteMachine>> take(VmRecord vm) {
        Spare spare;
        synchronized (this) {
            served.put(vm.name(), vm.spec());
            spare = waiting.remove(Sort.of(vm.spec()));
        }
        if (spare == null) {
            return CompletableFuture.completedStage(Optional.empty());
        }
        return spare.machine()
                .thenCompose(machine -> host.get(() -> handOver(spare.name(), vm.spec()))
                        .thenCompose(link -> workers.rename(machine, vm.name(), vm.epoch())))
                .thenCompose(machine -> machine.resume().thenApply(runs -> Optional.of(machine)))
                .exceptionallyCompose(failure -> {
                    LOG.info("VM {} gets no spare guest: {}", vm.name(), Causes.text(failure));
                    return end(spare)
                            .thenCompose(ended -> destroy(vm.name()))
                            .thenCompose(ended -> host.unmake(vm.name(), false, true))
                            .thenApply(cleared -> Optional.empty());
                });
    }

    /** The folder itself becomes the VM's, since QEMU is confined to it. Its worker goes on finding it by a link. */
    private Path handOver(String spare, ResolvedSpec vm) throws IOException {
        host.requireMemoryFile(vm); // Nothing has kept it while no VM went on from it.
        Path from = host.folder(spare);
        Path to = host.folder(vm.name());
        // Takes the place of an empty folder, and of no other.
        Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
        Path link = Files.createSymbolicLink(from, to.getFileName());
        disks.takeOver(vm, to);
        disks.release(spare, from);
        return link;
    }

    /** A VM has left this host; if it could have had a spare guest, the next one will. */
    synchronized void gone(String vm) {
        ResolvedSpec like = served.remove(vm);
        if (like == null || closed || waiting.containsKey(Sort.of(like))) {
            return;
        }
        if (waiting.size() == MOST) {
            var unused = end(waiting.remove(waiting.keySet().iterator().next()));
        }
        String name = "spare-" + UUID.randomUUID().toString().substring(24);
        Spare spare = new Spare(name, prepare(like.named(name)));
        waiting.put(Sort.of(like), spare);
        CompletableFuture.delayedExecutor(LIFE_MIN, TimeUnit.MINUTES).execute(() -> drop(Sort.of(like), spare));
        var unused = spare.machine().exceptionally(failure -> {
            LOG.info("no spare guest like VM {}: {}", vm, Causes.text(failure));
            drop(Sort.of(like), spare);
            return null;
        });
    }

    private CompletableFuture<RemoteMachine> prepare(ResolvedSpec spec) {
        Path folder = host.folder(spec.name());
        return host.get(() -> Files.createDirectories(folder))
                .thenCompose(made -> host.restored(VmRecord.of(spec.name(), spec, 0, VmState.STARTING, "")))
                .thenCompose(machine -> DryRun.in(folder, spec.name(), blocking)
                        // A guest that has been somebody takes other ways than one that has not.
                        .thenCompose(once -> DryRun.in(folder, spec.name(), blocking))
                        .thenCompose(done -> machine.pause())
                        .thenApply(paused -> machine))
                .toCompletableFuture();
    }

    private synchronized void drop(Sort sort, Spare spare) {
        if (waiting.remove(sort, spare)) {
            var unused = end(spare);
        }
    }

    private CompletableFuture<Void> end(Spare spare) {
        return spare.machine()
                .handle((machine, failure) -> spare.name())
                .thenCompose(this::destroy)
                .thenCompose(ended -> host.delete(spare.name()))
                .exceptionally(failure -> {
                    LOG.warn("files of {} are left: {}", spare.name(), Causes.text(failure));
                    return null;
                });
    }

    private CompletionStage<Void> destroy(String name) {
        return workers.machine(name)
                .map(machine -> machine.destroy().exceptionally(gone -> null))
                .orElseGet(() -> CompletableFuture.completedStage(null));
    }

    /** Removes the links to folders that are gone. Blocks. */
    static void removeLinks(Path vms) throws IOException {
        try (DirectoryStream<Path> all = Files.newDirectoryStream(Files.createDirectories(vms), "spare-*")) {
            for (Path link : all) {
                if (Files.isSymbolicLink(link) && !Files.exists(link)) {
                    Files.deleteIfExists(link);
                }
            }
        }
    }

    /** Ends all that wait; the next node ends what is left of them. */
    @Override
    public void close() {
        CompletableFuture<?>[] ends;
        synchronized (this) {
            closed = true;
            ends = waiting.values().stream().map(this::end).toArray(CompletableFuture[]::new);
            waiting.clear();
        }
        CompletableFuture.allOf(ends)
                .completeOnTimeout(null, END_MS, TimeUnit.MILLISECONDS)
                .join();
    }
}
