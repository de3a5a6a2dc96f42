package dev.stardust.ops.tools.build;

import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Stardust's directory in the user's cache. It holds downloaded packages and built images, all of which can be
 * recreated.
 */
public final class BuildCache {
    private BuildCache() {}

    /** Returns {@code $XDG_CACHE_HOME/stardust}, by default {@code ~/.cache/stardust}. */
    public static Path directory() {
        ProcessContext context = ProcessContext.current();
        String cache = context.environment().getOrDefault("XDG_CACHE_HOME", "");
        Path base = cache.isEmpty()
                ? Path.of(System.getProperty("user.home"), ".cache")
                : context.directory().resolve(cache);
        return base.resolve("stardust");
    }

    /** Creates a file for the cache. */
    @FunctionalInterface
    interface Maker {
        /** Creates {@code file}. {@code work} is an empty directory that is deleted afterwards. */
        void make(Path file, Path work) throws IOException;
    }

    /** Creates a temporary directory in the cache. The caller removes it. */
    public static Path newDirectory() throws IOException {
        return Files.createTempDirectory(Files.createDirectories(directory()), "build-");
    }

    /** Returns the cached file, creating it atomically if it is missing. */
    static Path file(String name, Maker maker) throws IOException {
        Path file = directory().resolve(name);
        if (Files.exists(file)) {
            return file;
        }
        try (TemporaryDirectory temporary = TemporaryDirectory.in(file.getParent(), "build-")) {
            Path work = temporary.path();
            AtomicWrite.to(file)
                    .via(work.resolve("unfinished"))
                    .create(unfinished -> maker.make(unfinished, Files.createDirectory(work.resolve("work"))));
            return file;
        }
    }
}
