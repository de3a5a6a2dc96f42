package dev.stardust.vm.machine;

import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.chunk.volume.lazy.MemoryFetcher;
import dev.stardust.vm.boot.LayerFiles;
import dev.stardust.vm.boot.LayerParts;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.spec.driver.DaxWindow;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Fills the layer files of DAX windows while guests already map them. Thread-safe. */
final class LazyWindows implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LazyWindows.class);
    private static final String WAITING = "waiting for image layers";
    /** As for disks, so that the unread rest does not compete with a starting guest. */
    private static final Duration QUIET = Duration.ofSeconds(10);

    private final LayerFiles files;
    private final ChunkTier chunks;
    private final Workers workers;
    private final Map<Path, MemoryFetcher> arrivals = new HashMap<>();

    LazyWindows(LayerFiles files, ChunkTier chunks, Workers workers) {
        this.files = files;
        this.chunks = chunks;
        this.workers = workers;
    }

    /** Starts to load reserved files for a VM. Returns the marker file, or empty if too many VMs already wait. */
    Optional<Path> begin(LayerParts layers, Path vm) throws IOException {
        chunks.await(LazyFile.firstChunks(layers.extents(files.incomplete(layers)))); // Fetched outside the lock.
        synchronized (this) {
            MemoryFetcher arrival = arrival(layers, true);
            if (arrival.readers().size() >= LazyMemoryLoader.MAX_READERS) {
                return Optional.empty();
            }
            LOG.info("VM {} starts while its image layers are loaded lazily", vm.getFileName());
            Path reader = Files.createDirectories(DaxWindow.readerDirectory(vm));
            Files.write(wanted(vm), new byte[0]);
            arrival.add(reader);
            return Optional.of(LazyFile.here(name(layers)));
        }
    }

    static boolean isLazy(Path vm) {
        return Files.exists(wanted(vm));
    }

    synchronized boolean isLoading(Path vm) {
        return arrivals.values().stream()
                .anyMatch(arrival -> !arrival.isOver() && arrival.readers().contains(DaxWindow.readerDirectory(vm)));
    }

    /** Resumes loading for a VM that kept running while its node was down. */
    synchronized void resume(LayerParts layers, Path vm) throws IOException {
        if (Files.exists(LazyFile.here(name(layers)))) {
            arrival(layers, false).add(DaxWindow.readerDirectory(vm));
        }
    }

    private MemoryFetcher arrival(LayerParts layers, boolean fresh) throws IOException {
        arrivals.values().removeIf(MemoryFetcher::isOver);
        Path name = name(layers);
        if (!arrivals.containsKey(name)) {
            List<LayerParts.Part> missing = files.incomplete(layers);
            Manifest extents = layers.extents(missing);
            List<LazyFile.Part> parts = missing.stream()
                    .map(part -> new LazyFile.Part(part.offset(), files.file(part), files.completeName(part)))
                    .toList();
            if (fresh) {
                LazyFile.create(name, parts, extents, chunks);
            }
            arrivals.put(name, new MemoryFetcher(name, parts, extents, chunks, QUIET, new Progress()));
            files.pinUntil(layers, arrivals.get(name)::isOver);
            arrivals.get(name).start();
        }
        return arrivals.get(name);
    }

    private final class Progress implements MemoryFetcher.Listener {
        @Override
        public void touched(int[] pieces) {
            // WindowReads records the first reads of all windows.
        }

        @Override
        public void isLate(Path reader, boolean late) {
            workers.mayHang(reader.getParent().getFileName().toString(), late ? WAITING : "");
        }
    }

    private Path name(LayerParts layers) {
        return files.file(layers.parts().get(0)).resolveSibling(layers.id());
    }

    private static Path wanted(Path vm) {
        return LazyFile.wanted(DaxWindow.readerDirectory(vm));
    }

    /** Notes that a VM no longer has a machine. Loading stops when no VM uses the window. */
    synchronized void release(Path vm) throws IOException {
        FileTree.delete(DaxWindow.readerDirectory(vm));
        for (Map.Entry<Path, MemoryFetcher> window : arrivals.entrySet()) {
            MemoryFetcher arrival = window.getValue();
            if (arrival.readers().remove(DaxWindow.readerDirectory(vm))
                    && arrival.readers().isEmpty()) {
                arrival.close();
                Files.deleteIfExists(LazyFile.here(window.getKey()));
            }
        }
    }

    @Override
    public synchronized void close() {
        arrivals.values().forEach(MemoryFetcher::close);
    }
}
