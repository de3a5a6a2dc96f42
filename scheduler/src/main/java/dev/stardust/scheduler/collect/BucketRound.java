package dev.stardust.scheduler.collect;

import dev.stardust.chunk.s3.BucketCollection;
import dev.stardust.chunk.s3.BucketEntry;
import dev.stardust.chunk.s3.BucketState;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.Root;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The buckets' part of one cluster-wide garbage collection. It holds the fence until it is closed. */
final class BucketRound implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(BucketRound.class);
    private static final int RENEWALS_PER_TTL = 6;

    private final String id;
    private final BucketTier buckets;
    private final Runnable keepAlive;
    private final Lane renewals = Background.shared().lane("bucket-fence");
    private BucketCollection collection;

    /** @param keepAlive tells the hosts that the collection is still running */
    BucketRound(String id, BucketTier buckets, Runnable keepAlive) {
        this.keepAlive = keepAlive;
        this.id = id;
        this.buckets = buckets;
    }

    /** See {@link BucketCollection#begin}. */
    void begin(Runnable awaitWriters) throws IOException {
        renewals.every(BucketState.FENCE_TTL_MS / RENEWALS_PER_TTL, "renewing the bucket fence", () -> {
            keepAlive.run();
            try {
                buckets.state().renew(id);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
        collection = BucketCollection.begin(id, buckets.state(), awaitWriters);
    }

    /** Collects all buckets, even if one fails, and returns the freed bytes by bucket. */
    Map<String, Long> sweep(Root roots, ChunkSource pieces) throws IOException {
        buckets.state().catchUp();
        Map<String, Long> freed = new TreeMap<>();
        List<String> failures = new ArrayList<>();
        for (BucketEntry entry : buckets.writable()) {
            // The cluster's roots count in every bucket: one that was detached by force may have their only copies.
            try {
                long bytes = collection.sweep(buckets.repository(entry), roots, pieces);
                freed.merge(name(entry), bytes, Long::sum);
            } catch (IOException e) {
                failures.add(name(entry) + ": " + e.getMessage());
            }
        }
        if (!failures.isEmpty()) {
            throw new IOException("garbage was collected on the hosts, but not in " + String.join("; ", failures)
                    + ". See 'stardust cluster buckets ls'");
        }
        return freed;
    }

    private String name(BucketEntry entry) {
        return buckets.bucket(entry.url()).url().name();
    }

    @Override
    public void close() {
        renewals.shutdownNow();
        try {
            buckets.state().release(id);
        } catch (IOException e) {
            LOG.info("cannot release the bucket fence, which will expire: {}", e.getMessage());
        }
    }
}
