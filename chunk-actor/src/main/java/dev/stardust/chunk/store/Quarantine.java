package dev.stardust.chunk.store;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.cluster.metrics.Measurements;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntPredicate;

/**
 * The persistent list of damaged chunk records, kept in a file next to the segments. Without it, the segment indexes
 * would still list those records, and unreadable chunks would count as stored. Thread safe.
 */
final class Quarantine {
    private static final String KIND = "stardust-quarantine";
    private static final int VERSION = 1;

    private final Path file;
    private final Set<Place> places = ConcurrentHashMap.newKeySet();

    /** A record's location. */
    record Place(int segment, int offset) {}

    /** The content of the file. */
    record Places(List<Place> records) {}

    Quarantine(Path directory) throws IOException {
        file = directory.resolve("quarantine.json");
        if (Files.exists(file)) {
            places.addAll(SealedJson.read(file, KIND, VERSION, Places.class).records());
        }
    }

    boolean contains(int segment, int offset) {
        return places.contains(new Place(segment, offset));
    }

    boolean containsAnyOf(int segment) {
        return places.stream().anyMatch(place -> place.segment() == segment);
    }

    /** Adds a record, durably. */
    synchronized void add(int segment, int offset) throws IOException {
        if (places.add(new Place(segment, offset))) {
            Measurements.count(Measurements.Counted.DAMAGED_CHUNKS, 1);
            write();
        }
    }

    /** Drops the entries of deleted segments, whose numbers a replaced directory uses again. */
    synchronized void retain(IntPredicate exists) throws IOException {
        if (places.removeIf(place -> !exists.test(place.segment()))) {
            write();
        }
    }

    int size() {
        return places.size();
    }

    private void write() throws IOException {
        SealedJson.write(file, KIND, VERSION, new Places(List.copyOf(places)));
    }
}
