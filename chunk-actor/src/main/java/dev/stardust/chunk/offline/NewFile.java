package dev.stardust.chunk.offline;

import dev.stardust.chunk.store.AtomicFile;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Creates an output file for the user under a temporary name and renames it, so that a failed export leaves no partial
 * file.
 */
public final class NewFile {
    private NewFile() {}

    /** Makes a file. @throws FileAlreadyExistsException when it is there */
    public static void write(Path target, AtomicFile.Filler filler) throws IOException {
        if (Files.exists(target)) {
            throw new FileAlreadyExistsException(target.toString(), null, "the file already exists: remove it first");
        }
        AtomicWrite.to(target)
                .viaSuffix(".partial")
                .withoutReplacing()
                .cleanUpOnExit()
                .create(partial -> {
                    try (NativeFile file = NativeFile.create(partial)) {
                        filler.fill(file);
                    }
                });
    }
}
