package dev.stardust.vm.storage.mirror;

import dev.stardust.chunk.store.DurableDirectory;
import dev.stardust.chunk.store.file.DamagedFileException;
import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.vm.storage.mirror.core.CopyRecord;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Stores the records of this host's copies, out of the workers' reach. Thread-safe for different copies. */
final class CopyRecords {
    private static final Logger LOG = LoggerFactory.getLogger(CopyRecords.class);
    private static final String KIND = "mirror-copy";
    private static final int VERSION = 1;

    private final Path directory;

    /** By the name of the mirror, and the id of the copy. */
    private final Map<String, Map<String, CopyRecord>> records = new ConcurrentHashMap<>();

    CopyRecords(Path directory) throws IOException {
        this.directory = directory;
        if (Files.isDirectory(directory)) {
            try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "*.json")) {
                for (Path file : files) {
                    load(file);
                }
            }
        }
    }

    private void load(Path file) throws IOException {
        try {
            remember(SealedJson.read(file, KIND, VERSION, CopyRecord.class));
        } catch (DamagedFileException e) {
            LOG.warn("a copy of a replicated disk counts as lost: {}", e.getMessage());
        }
    }

    private void remember(CopyRecord record) {
        records.computeIfAbsent(record.mirror(), name -> new ConcurrentHashMap<>())
                .put(record.id(), record);
    }

    Set<String> mirrors() {
        return Set.copyOf(records.keySet());
    }

    Set<String> ids() {
        return records.values().stream().flatMap(ids -> ids.keySet().stream()).collect(Collectors.toSet());
    }

    List<CopyRecord> of(String mirror) {
        return List.copyOf(records.getOrDefault(mirror, Map.of()).values());
    }

    Optional<CopyRecord> find(String mirror, String id) {
        return Optional.ofNullable(records.getOrDefault(mirror, Map.of()).get(id));
    }

    /** Durably writes a record. A failed copy counts as failed even if its disk accepts no record. */
    void store(CopyRecord record) throws IOException {
        if (record.content() == CopyRecord.Content.FAILED) {
            remember(record);
        }
        SealedJson.write(DurableDirectory.create(directory).resolve(record.id() + ".json"), KIND, VERSION, record);
        remember(record);
    }

    void update(String mirror, String id, UnaryOperator<CopyRecord> change) throws IOException {
        CopyRecord before = find(mirror, id).orElseThrow(() -> new IOException("this host has lost its copy"));
        CopyRecord next = change.apply(before);
        if (!next.equals(before)) {
            store(next);
        }
    }

    void delete(CopyRecord record) throws IOException {
        Files.deleteIfExists(directory.resolve(record.id() + ".json"));
        records.computeIfPresent(record.mirror(), (name, ids) -> {
            ids.remove(record.id());
            return ids.isEmpty() ? null : ids;
        });
    }
}
