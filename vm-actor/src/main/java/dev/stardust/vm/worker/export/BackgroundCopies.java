package dev.stardust.vm.worker.export;

import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.vm.worker.protocol.BaseExport;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes the memory of departed VMs to files while their machines are destroyed, so that a migration does not wait for
 * the copy. See {@link BaseExport#IN_BACKGROUND}. Thread-safe.
 */
final class BackgroundCopies {
    private static final Logger LOG = LoggerFactory.getLogger(BackgroundCopies.class);
    private static final Queue<CompletableFuture<Void>> RUNNING = new ConcurrentLinkedQueue<>();

    /** Leaves the CPUs to the machine's destruction, for which the migration does wait. */
    private static final long DELAY_MS = 500;

    private BackgroundCopies() {}

    /** Creates and locks the file, and starts to write these pages to it. */
    static void start(Path file, GuestMemory memory, DirtyBitmap pages) throws IOException {
        start(file, memory, pages, Background.shared().delayed("cache-memory", DELAY_MS));
    }

    static void start(Path file, GuestMemory memory, DirtyBitmap pages, Executor executor) throws IOException {
        long sizeBytes = memory.sizeBytes();
        MemoryCopy copy = new MemoryCopy(file, memory);
        if (!copy.tryLock()) {
            copy.close();
            throw new IOException("cannot lock " + file);
        }
        Runnable unpin = memory.pin();
        CompletableFuture<Void> done = CompletableFuture.runAsync(
                () -> {
                    try (copy) {
                        copy.copyWhile(pages, () -> copy.fileBytes() == sizeBytes);
                    } catch (IOException | RuntimeException e) {
                        LOG.info("cannot write {}: {}", file, e.getMessage());
                    } finally {
                        unpin.run();
                    }
                },
                executor);
        RUNNING.removeIf(CompletableFuture::isDone);
        RUNNING.add(done);
    }

    static void awaitAll() {
        RUNNING.forEach(CompletableFuture::join);
    }
}
