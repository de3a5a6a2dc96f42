package dev.stardust.vm.machine;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.ForeignPages;
import dev.stardust.vm.spec.driver.DaxWindow;
import dev.stardust.vm.worker.client.Workers;
import java.io.IOException;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Adds a starting guest's reads of its DAX window to the prefetch list of its disk. These reads bypass the disk, so
 * only the page tables of the hypervisor's process show them.
 */
final class WindowReads {
    private static final Logger LOG = LoggerFactory.getLogger(WindowReads.class);
    private static final long INTERVAL_MS = 500;

    private final PrefetchLists lists;
    private final ChunkTier chunks;
    private final Workers workers;
    private final Set<ChunkId> sampled = ConcurrentHashMap.newKeySet();

    WindowReads(PrefetchLists lists, ChunkTier chunks, Workers workers) {
        this.lists = lists;
        this.chunks = chunks;
        this.workers = workers;
    }

    /** Samples one VM for as long as the first reads of its disk are recorded. */
    void record(String vm, ChunkId root, DaxWindow window) throws IOException {
        if (lists.isRecording(root) && sampled.add(root)) {
            new Sampler(vm, root, window).schedule();
        }
    }

    private final class Sampler {
        private final String vm;
        private final ChunkId root;
        private final DaxWindow window;
        private final Manifest disk;
        private Optional<ForeignPages> pages = Optional.empty();

        Sampler(String vm, ChunkId root, DaxWindow window) throws IOException {
            this.vm = vm;
            this.root = root;
            this.window = window;
            disk = ManifestStore.read(root, chunks);
        }

        void schedule() {
            Background.shared().after("window-reads", INTERVAL_MS, this::sample);
        }

        private void sample() {
            try {
                if (lists.isRecording(root)) {
                    pages = pages.or(this::find);
                    pages.ifPresent(this::report);
                    schedule();
                    return;
                }
            } catch (NativeException exited) {
                LOG.debug("stopped recording the layer reads of VM {}: {}", vm, exited.getMessage());
            }
            sampled.remove(root);
        }

        /** Any window that starts with the same layer table will do. */
        private Optional<ForeignPages> find() {
            return workers.machine(vm).flatMap(machine -> ProcessHandle.of(machine.workerPid())).stream()
                    .flatMap(worker -> Stream.concat(Stream.of(worker), worker.children()))
                    .flatMap(this::windowIn)
                    .findFirst();
        }

        private Stream<ForeignPages> windowIn(ProcessHandle process) {
            try {
                return Stream.of(ForeignPages.of(
                        process.pid(), Path.of(window.parts().get(0).file()), window.sizeBytes()));
            } catch (IOException notMapped) {
                return Stream.empty();
            }
        }

        private void report(ForeignPages mapping) {
            DirtyBitmap present = DirtyBitmap.forBytes(window.sizeBytes());
            mapping.addPresent(present);
            BitSet extents = new BitSet();
            present.forEachRun((first, count) -> {
                long end = (first + count) << DirtyBitmap.PAGE_SHIFT;
                for (int i = disk.firstEndingAfter(first << DirtyBitmap.PAGE_SHIFT);
                        i < disk.count() && disk.offset(i) < end;
                        i++) {
                    extents.set(i);
                }
            });
            lists.read(root, extents.stream().toArray());
        }
    }
}
