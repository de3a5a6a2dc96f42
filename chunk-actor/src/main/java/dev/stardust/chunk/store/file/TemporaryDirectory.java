package dev.stardust.chunk.store.file;

import dev.stardust.cluster.background.ShutdownHook;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * A work directory that is removed when it is closed, and also when a signal stops the JVM. In that case the {@link Tool}
 * processes of the thread that created the directory are stopped first, because they write into it.
 */
public final class TemporaryDirectory implements AutoCloseable {

    private final Path path;
    private final Thread owner = Thread.currentThread();
    private final ShutdownHook hook;

    /** Takes over a directory that has just been created. */
    public TemporaryDirectory(Path path) throws IOException {
        this.path = path;
        try {
            hook = ShutdownHook.add("remove-temporary-directory", this::removeOnShutdown);
        } catch (IllegalStateException e) {
            Files.delete(path);
            throw new IOException("interrupted", e);
        }
    }

    /** Creates a directory in {@code parent}, which is created if it is missing. */
    public static TemporaryDirectory in(Path parent, String prefix) throws IOException {
        return new TemporaryDirectory(Files.createTempDirectory(Files.createDirectories(parent), prefix));
    }

    /** Removes a directory with its contents, if it exists. */
    public static void remove(Path directory) throws IOException {
        try {
            Files.deleteIfExists(directory);
        } catch (DirectoryNotEmptyException e) {
            // Unlike Java, rm handles paths of any length and names in any encoding.
            Tool.run("coreutils", "to remove " + directory, List.of("rm", "-rf", "--", directory.toString()));
        }
    }

    public Path path() {
        return path;
    }

    private void removeOnShutdown() {
        RunningTools.cancel(owner).join();
        // The owner keeps running during the shutdown, and may add a file while the directory is being removed.
        IOException failure = null;
        Retry retry = RetryPolicy.IMMEDIATE.start();
        do {
            try {
                remove(path);
                failure = null;
            } catch (IOException e) {
                failure = e;
            }
        } while (Files.exists(path) && retry.pause());
        if (failure != null && Files.exists(path)) {
            throw new UncheckedIOException(failure);
        }
    }

    @Override
    public void close() throws IOException {
        try {
            remove(path);
        } finally {
            hook.remove();
        }
    }
}
