package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.file.Path;

/** A durable {@link AtomicWrite} of content in native memory. */
public final class AtomicFile {
    private AtomicFile() {}

    /** Fills a new, empty file. */
    @FunctionalInterface
    public interface Filler {
        void fill(NativeFile file) throws IOException;
    }

    /**
     * Replaces {@code target} with the output of {@code filler}. On an error, the old file stays and the temporary file
     * is removed.
     */
    public static void write(Path target, Filler filler) throws IOException {
        AtomicWrite.to(target).durable().create(temporary -> {
            try (NativeFile file = NativeFile.create(temporary)) {
                filler.fill(file);
                file.sync();
            }
        });
    }

    /** Replaces {@code target} by the bytes between a direct buffer's position and limit. */
    public static void write(Path target, ByteBuffer direct) throws IOException {
        try {
            write(target, file -> file.write(0, NativeBuffer.addressOf(direct), direct.remaining()));
        } finally {
            Reference.reachabilityFence(direct);
        }
    }
}
