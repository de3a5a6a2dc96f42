package dev.stardust.chunk.registry.published;

import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.UUID;

/** A site in a local directory. Each write is atomic and durable, so a web server can serve it during a push. */
record DirectorySite(Path directory) implements Site {
    @Override
    public Optional<byte[]> read(String path, int maxBytes) throws IOException {
        return range(path, 0, maxBytes);
    }

    @Override
    public Optional<Part> read(String path, int offset, int length) throws IOException {
        return range(path, offset, length).map(bytes -> new Part(offset, ByteBuffer.wrap(bytes)));
    }

    private Optional<byte[]> range(String path, int offset, int length) throws IOException {
        Path file = directory.resolve(path);
        if (!Files.isRegularFile(file)) {
            return Optional.empty();
        }
        try (RandomAccessFile in = new RandomAccessFile(file.toFile(), "r")) {
            byte[] bytes = new byte[(int) Math.max(0, Math.min(length, in.length() - offset))];
            in.seek(offset);
            in.readFully(bytes);
            return Optional.of(bytes);
        }
    }

    @Override
    public boolean has(String path, int sizeBytes) throws IOException {
        Path file = directory.resolve(path);
        return Files.isRegularFile(file) && Files.size(file) == sizeBytes;
    }

    /** The umask decides who can read, and several pushes may run at once. */
    @Override
    public void write(String path, byte[] bytes) throws IOException {
        Path file = directory.resolve(path);
        Path temporary = file.resolveSibling("." + UUID.randomUUID() + ".tmp");
        try {
            Files.createDirectories(file.getParent());
            AtomicWrite.to(file).via(temporary).durable().write(bytes);
        } catch (IOException e) {
            throw new DistributionException(
                    "cannot write to " + directory + " (" + e.getMessage()
                            + "): check that it is a writable directory with free space",
                    e);
        }
    }

    @Override
    public String toString() {
        return directory.toString();
    }
}
