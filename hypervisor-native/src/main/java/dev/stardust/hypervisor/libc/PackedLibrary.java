package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Consumer;
import jnr.ffi.LibraryLoader;

/** Loads a native library that is packaged in a jar. */
public final class PackedLibrary {
    private PackedLibrary() {}

    /**
     * Extracts the library to a private temporary directory, loads it and deletes the file.
     *
     * @param resource the resource name, relative to {@code functions}
     * @param firstCall a call into the library, needed because jnr-ffi loads it lazily
     */
    public static <T> T load(Class<T> functions, String resource, Consumer<T> firstCall) throws IOException {
        Path directory = Files.createTempDirectory("stardust-library-");
        Path file = directory.resolve(Path.of(resource).getFileName());
        try (InputStream in = functions.getResourceAsStream(resource)) {
            if (in == null) {
                throw new IOException(
                        "cannot read " + resource
                                + " from Stardust's jars. If they were replaced while this process ran, restart the node or the VM");
            }
            Files.copy(in, file);
            T library = LibraryLoader.create(functions).load(file.toString());
            firstCall.accept(library);
            return library;
        } catch (UnsatisfiedLinkError e) {
            UnsatisfiedLinkError better = new UnsatisfiedLinkError("cannot load " + file + ": " + e.getMessage()
                    + ". If that directory is mounted noexec, set -Djava.io.tmpdir to a directory that allows"
                    + " execution");
            better.initCause(e);
            throw better;
        } finally {
            Files.deleteIfExists(file);
            Files.deleteIfExists(directory);
        }
    }
}
