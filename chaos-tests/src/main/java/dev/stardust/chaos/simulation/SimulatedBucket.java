package dev.stardust.chaos.simulation;

import dev.stardust.chunk.s3.Bucket;
import dev.stardust.chunk.s3.BucketUrl;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.function.Supplier;

/** A bucket in memory. Its listings have one object per page, so they are not atomic. */
record SimulatedBucket(NavigableMap<String, byte[]> objects, Network network) implements Bucket {
    /** The path to the bucket. By default it has no delays and no faults. */
    interface Network {
        /** Performs a request's effect. A request that fails may still take effect, even later. */
        default <T> T send(Supplier<T> effect) throws IOException {
            return effect.get();
        }

        /** Returns the bytes as they arrive. */
        default byte[] carry(byte[] bytes, boolean upload) {
            return bytes;
        }
    }

    @Override
    public BucketUrl url() {
        return new BucketUrl("simulated", "", "", "none");
    }

    @Override
    public Optional<byte[]> get(String key, int maxBytes) throws IOException {
        return get(key, 0, maxBytes);
    }

    @Override
    public Optional<byte[]> get(String key, long offset, int length) throws IOException {
        return network.send(() -> Optional.ofNullable(objects.get(key)))
                .map(all -> network.carry(
                        Arrays.copyOfRange(all, (int) offset, (int) Math.min(all.length, offset + length)), false));
    }

    @Override
    public void put(String key, byte[] content, int length) throws IOException {
        byte[] sent = network.carry(Arrays.copyOf(content, length), true);
        network.send(() -> objects.put(key, sent));
    }

    @Override
    public List<Item> list(String prefix) throws IOException {
        List<Item> items = new ArrayList<>();
        while (true) {
            String after =
                    items.isEmpty() ? prefix : items.get(items.size() - 1).key();
            Map.Entry<String, byte[]> next = network.send(() -> objects.higherEntry(after));
            if (next == null || !next.getKey().startsWith(prefix)) {
                return items;
            }
            items.add(new Item(next.getKey(), next.getValue().length));
        }
    }

    @Override
    public void delete(String key) throws IOException {
        network.send(() -> objects.remove(key));
    }
}
