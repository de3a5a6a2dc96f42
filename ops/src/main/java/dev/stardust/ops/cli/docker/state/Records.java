package dev.stardust.ops.cli.docker.state;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.resource.Api;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Objects of one kind that outlive the gateway's process, each in a JSON file. Thread-safe.
 *
 * @param <T> the type of the objects, which Jackson can read and write
 */
public final class Records<T> {
    private final Path directory;
    private final Map<String, T> all = new ConcurrentHashMap<>();

    private record Stored<T>(int version, String key, T value) {}

    public Records(Path directory, Class<T> type) throws IOException {
        this.directory = Files.createDirectories(directory, OwnerOnly.directory());
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "*.json")) {
            for (Path file : files) {
                try {
                    JsonNode stored = Api.JSON.readTree(file.toFile());
                    if (stored.path("version").asInt() != 1) {
                        throw new IOException("it does not have the format version 1");
                    }
                    all.put(stored.path("key").asText(), Api.JSON.treeToValue(stored.path("value"), type));
                } catch (IOException e) {
                    throw new IOException(
                            "cannot read " + file + ": " + e.getMessage()
                                    + ". Use the version of Stardust that wrote it, or delete it",
                            e);
                }
            }
        }
    }

    public Optional<T> find(String key) {
        return Optional.ofNullable(all.get(key));
    }

    public List<T> values() {
        return List.copyOf(all.values());
    }

    /** Adds an object, or stores its changes. */
    public void put(String key, T value) {
        put(key, value, true);
    }

    /** Unless it is {@code durable}, the object ends with the process. */
    public synchronized void put(String key, T value, boolean durable) {
        try {
            if (durable) {
                AtomicWrite.to(file(key)).durable().write(Api.JSON.writeValueAsBytes(new Stored<>(1, key, value)));
            }
            all.put(key, value);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public synchronized void remove(String key) {
        try {
            Files.deleteIfExists(file(key));
            all.remove(key);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public synchronized void clear() {
        List.copyOf(all.keySet()).forEach(this::remove);
    }

    private Path file(String key) {
        return directory.resolve(Sha256.of(key) + ".json");
    }
}
