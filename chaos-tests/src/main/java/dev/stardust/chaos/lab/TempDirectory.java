package dev.stardust.chaos.lab;

import dev.stardust.vm.platform.FileTree;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** A temporary directory that is deleted with its contents on {@link #close}. */
public record TempDirectory(Path path) implements AutoCloseable {
    public static TempDirectory create(Path parent, String prefix) throws IOException {
        return new TempDirectory(Files.createTempDirectory(parent, prefix));
    }

    @Override
    public void close() throws IOException {
        FileTree.delete(path);
    }
}
