package dev.stardust.vm.actor;

import dev.stardust.chunk.arrival.ArrivingFile;
import dev.stardust.chunk.arrival.MemoryArrival;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.vm.worker.ArrivingRam;
import dev.stardust.vm.worker.Workers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The saved memories that VMs of this host run on before all of them is here. For any thread. */
public final class LazyMemories implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LazyMemories.class);

    /** What {@code ps} says. */
    private static final String WAITING = "waiting for parts of its memory that are not on this host";

    /** Each has a worker of its own; more that start at once are there sooner if they wait for all of it. */
    private static final int MOST_READERS = 4;

    /** A VM that has such a worker anyway gains by so much less. */
    private static final int ALONE_DIVISOR = 8;

    private final RingTier chunks;
    private final FirstReads firstReads;
    private final Workers workers;
    private final long leastBytes;

    /** By the file that they become. */
    private final Map<Path, MemoryArrival> arrivals = new ConcurrentHashMap<>();

    /**
     * None yet.
     *
     * @param leastBytes a memory with less that is not zero is brought whole first
     */
    public LazyMemories(RingTier chunks, FirstReads firstReads, Workers workers, long leastBytes) {
        this.chunks = chunks;
        this.firstReads = firstReads;
        this.workers = workers;
        this.leastBytes = leastBytes;
    }

    /** For a host that brings all first. */
    static LazyMemories none(RingTier chunks) {
        return new LazyMemories(chunks, null, null, Long.MAX_VALUE);
    }

    static Path arriving(Path whole) {
        return Path.of(whole + ArrivingFile.END);
    }

    /**
     * Has the VM with that folder run on {@link #arriving}, if that is worth it.
     *
     * @param alone whether it has a worker of its own anyway
     * @throws CrowdedException if enough others do
     */
    boolean begin(ChunkId root, Path whole, Path vm, boolean alone) throws IOException {
        Manifest manifest = ManifestStore.read(root, chunks);
        if (manifest.dataBytes() < leastBytes / (alone ? ALONE_DIVISOR : 1) || !ArrivingRam.isPossible()) {
            return false;
        }
        for (ChunkId id : ArrivingFile.firstChunks(manifest)) {
            chunks.fetch(id); // Not under the lock.
        }
        synchronized (this) {
            MemoryArrival arrival = underWay(whole);
            if (Files.exists(whole)) {
                return false;
            }
            if (arrival == null) {
                ArrivingFile.create(arriving(whole), manifest, chunks);
                arrival = start(root, whole, manifest);
            }
            if (arrival.readers().size() >= MOST_READERS) {
                throw new CrowdedException();
            }
            LOG.info("VM {} starts before all its memory is here", vm.getFileName());
            Files.createFile(ArrivingFile.wanted(vm));
            arrival.add(vm);
            return true;
        }
    }

    /** The VM is to start once all of its memory has {@link #arrived}. */
    static final class CrowdedException extends RuntimeException {
        private static final long serialVersionUID = 1L;
    }

    /** Goes on for a VM that has run on without its node. */
    void resume(ChunkId root, Path whole, Path vm) throws IOException {
        if (Files.exists(ArrivingFile.wanted(vm))) {
            MemoryArrival arrival = underWay(whole);
            (arrival == null ? start(root, whole, ManifestStore.read(root, chunks)) : arrival).add(vm);
        }
    }

    private MemoryArrival underWay(Path whole) {
        arrivals.values().removeIf(MemoryArrival::isOver);
        return arrivals.get(whole);
    }

    private MemoryArrival start(ChunkId root, Path whole, Manifest manifest) throws IOException {
        MemoryArrival arrival =
                new MemoryArrival(arriving(whole), whole, manifest, chunks, new MemoryArrival.Listener() {
                    @Override
                    public void touched(int[] pieces) {
                        firstReads.read(root, pieces);
                    }

                    @Override
                    public void isLate(Path reader, boolean late) {
                        workers.mayHang(reader.getFileName().toString(), late ? WAITING : "");
                    }
                });
        arrivals.put(whole, arrival);
        firstReads.starts(root, arrival::expect);
        arrival.start();
        return arrival;
    }

    /** Completes when that file is not being filled any more; fails if a part of it does not come. */
    CompletableFuture<Void> arrived(Path whole) {
        MemoryArrival arrival = underWay(whole);
        return arrival == null ? CompletableFuture.completedFuture(null) : arrival.whole();
    }

    /** The VM with that folder has no machine any more. What nobody reads is not brought.  */
    void release(Path vm) throws IOException {
        if (Files.deleteIfExists(ArrivingFile.wanted(vm))) {
            forget(vm);
        }
    }

    private synchronized void forget(Path vm) throws IOException {
        for (Map.Entry<Path, MemoryArrival> one : arrivals.entrySet()) {
            MemoryArrival arrival = one.getValue();
            if (arrival.readers().remove(vm) && arrival.readers().isEmpty()) {
                arrival.close();
                if (!Files.exists(one.getKey())) {
                    ArrivingFile.delete(arriving(one.getKey()));
                }
            }
        }
    }

    @Override
    public void close() {
        arrivals.values().forEach(MemoryArrival::close);
    }
}
