package dev.stardust.vm.host.service;

import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.worker.protocol.BaseExport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.BooleanSupplier;

/** A memory file that a worker may still be writing. See {@link BaseExport#IN_BACKGROUND}. */
record BackgroundExport(Path path, NativeFile file) implements AutoCloseable {
    /** Moves the file out of the VM's directory. The worker is not trusted, so the file is inspected only afterwards. */
    static BackgroundExport take(Path written, Path path) throws IOException {
        AtomicWrite.to(path).publish(written);
        if (!Files.isRegularFile(path, LinkOption.NOFOLLOW_LINKS)
                || !Files.getAttribute(path, "unix:nlink").equals(1)) {
            FileTree.delete(path);
            throw new IOException("the worker wrote a memory file of the wrong type");
        }
        return new BackgroundExport(path, NativeFile.openWrite(path));
    }

    /**
     * Returns true once the worker has finished or exited. If the time is up or the file is no longer wanted, this stops
     * the worker's copy and deletes the file.
     */
    boolean await(Duration timeout, BooleanSupplier wanted) throws IOException {
        if (RetryPolicy.POLL.within(timeout).await(() -> !wanted.getAsBoolean() || file.tryLock())
                && wanted.getAsBoolean()) {
            return true;
        }
        file.truncate(0);
        Files.deleteIfExists(path);
        return false;
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
