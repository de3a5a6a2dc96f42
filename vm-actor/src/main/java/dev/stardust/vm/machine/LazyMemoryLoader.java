package dev.stardust.vm.machine;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.chunk.volume.lazy.MemoryFetcher;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.protocol.LazyRam;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lazy loading of saved memory: lets restored VMs run while their memory is still being fetched from other hosts.
 * Thread-safe.
 */
public final class LazyMemoryLoader implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LazyMemoryLoader.class);

    /** The status that {@code ps} shows. */
    private static final String WAITING = "waiting for memory pages from other hosts";

    /**
     * Each lazily loading VM needs its own worker. Beyond this number, VMs start sooner if they wait for the whole
     * memory.
     */
    static final int MAX_READERS = 4;

    /** A VM that has its own worker anyway benefits from lazy loading at a size that is smaller by this factor. */
    private static final int ALONE_DIVISOR = 8;

    private static final long MAX_AWAITED_LAYER_BYTES = 32 << 20;

    private final ChunkTier chunks;
    private final PrefetchLists prefetchLists;
    private final Workers workers;
    private final long leastBytes;

    /** Keyed by the path of the complete memory file. */
    private final Map<Path, MemoryFetcher> arrivals = new ConcurrentHashMap<>();

    /**
     * Creates the loader.
     *
     * @param leastBytes a saved memory with fewer non-zero bytes is fetched completely before the VM starts
     */
    public LazyMemoryLoader(ChunkTier chunks, PrefetchLists prefetchLists, Workers workers, long leastBytes) {
        this.chunks = chunks;
        this.prefetchLists = prefetchLists;
        this.workers = workers;
        this.leastBytes = leastBytes;
    }

    /** Returns a loader that never loads lazily. */
    public static LazyMemoryLoader none(ChunkTier chunks) {
        return new LazyMemoryLoader(chunks, null, null, Long.MAX_VALUE);
    }

    /** Returns whether the host and its settings allow lazy loading. */
    boolean isEnabled() {
        return leastBytes != Long.MAX_VALUE && LazyRam.isPossible();
    }

    /** Returns how many missing bytes of its image layers a VM waits for, to avoid a dedicated worker. */
    long maxAwaitedLayerBytes() {
        return Math.min(MAX_AWAITED_LAYER_BYTES, leastBytes / ALONE_DIVISOR);
    }

    static Path arriving(Path whole) {
        return Path.of(whole + LazyFile.END);
    }

    /**
     * Starts lazy loading into {@link #arriving} for the VM in directory {@code vm}. Returns false if that is
     * impossible or not worthwhile.
     *
     * @param alone whether the VM has its own worker anyway
     * @throws TooManyReadersException if too many VMs are already loading this memory lazily
     */
    boolean begin(ChunkId root, Path whole, Path vm, boolean alone) throws IOException {
        PatchedManifest manifest = PatchedManifest.read(root, chunks);
        if (manifest.extents().dataBytes() < leastBytes / (alone ? ALONE_DIVISOR : 1) || !LazyRam.isPossible()) {
            return false;
        }
        for (ChunkId id : LazyFile.firstChunks(manifest)) {
            chunks.fetch(id); // Fetched outside the lock.
        }
        synchronized (this) {
            MemoryFetcher arrival = inProgress(whole);
            if (Files.exists(whole)) {
                return false;
            }
            if (arrival == null) {
                LazyFile.create(arriving(whole), manifest, chunks);
                arrival = start(root, whole, manifest);
            }
            if (arrival.readers().size() >= MAX_READERS) {
                throw new TooManyReadersException();
            }
            LOG.info("VM {} starts while its memory is loaded lazily", vm.getFileName());
            Files.createFile(LazyFile.wanted(vm));
            arrival.add(vm);
            return true;
        }
    }

    /** Thrown when the VM must wait until its whole memory has {@link #arrived}. */
    public static final class TooManyReadersException extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    /** Resumes lazy loading for a VM that kept running while its node was down. */
    void resume(ChunkId root, Path whole, Path vm) throws IOException {
        if (Files.exists(LazyFile.wanted(vm))) {
            MemoryFetcher arrival = inProgress(whole);
            (arrival == null ? start(root, whole, PatchedManifest.read(root, chunks)) : arrival).add(vm);
        }
    }

    private MemoryFetcher inProgress(Path whole) {
        arrivals.values().removeIf(MemoryFetcher::isOver);
        return arrivals.get(whole);
    }

    private MemoryFetcher start(ChunkId root, Path whole, PatchedManifest manifest) throws IOException {
        MemoryFetcher arrival =
                new MemoryFetcher(arriving(whole), whole, manifest, chunks, new MemoryFetcher.Listener() {
                    @Override
                    public void touched(int[] pieces) {
                        prefetchLists.read(root, pieces);
                    }

                    @Override
                    public void isLate(Path reader, boolean late) {
                        workers.mayHang(reader.getFileName().toString(), late ? WAITING : "");
                    }
                });
        arrivals.put(whole, arrival);
        prefetchLists.starts(root, arrival::expect);
        arrival.start();
        return arrival;
    }

    /** Completes when the file is no longer being loaded. Fails if a part cannot be fetched. */
    CompletableFuture<Void> arrived(Path whole) {
        MemoryFetcher arrival = inProgress(whole);
        return arrival == null ? CompletableFuture.completedFuture(null) : arrival.whole();
    }

    /** Notes that the VM in that directory no longer has a machine. Loading stops when no VM uses the memory. */
    void release(Path vm) throws IOException {
        if (Files.deleteIfExists(LazyFile.wanted(vm))) {
            forget(vm);
        }
    }

    private synchronized void forget(Path vm) throws IOException {
        for (Map.Entry<Path, MemoryFetcher> one : arrivals.entrySet()) {
            MemoryFetcher arrival = one.getValue();
            if (arrival.readers().remove(vm) && arrival.readers().isEmpty()) {
                arrival.close();
                if (!Files.exists(one.getKey())) {
                    LazyFile.delete(arriving(one.getKey()));
                }
            }
        }
    }

    @Override
    public void close() {
        arrivals.values().forEach(MemoryFetcher::close);
    }
}
