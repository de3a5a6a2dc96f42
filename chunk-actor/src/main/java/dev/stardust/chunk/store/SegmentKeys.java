package dev.stardust.chunk.store;

import dev.stardust.chunk.crypto.DataKey;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/** Derives the key of each encrypted segment of a store from the cluster's data key. Thread safe. */
final class SegmentKeys {
    private final UUID store;
    private final Supplier<Optional<DataKey>> dataKey;
    private final Map<Integer, DataKey> derived = new ConcurrentHashMap<>();

    SegmentKeys(UUID store, Supplier<Optional<DataKey>> dataKey) {
        this.store = store;
        this.dataKey = dataKey;
    }

    DataKey dataKey() throws IOException {
        return dataKey.get()
                .orElseThrow(
                        () -> new IOException(
                                "the chunk store is encrypted, and its key is not available on this host: check the node's master key"));
    }

    DataKey of(int segment) throws IOException {
        DataKey key = dataKey();
        return derived.computeIfAbsent(segment, number -> key.derive("segment " + store + " " + number));
    }
}
