package dev.stardust.scheduler.collect;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.Batches;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Roots;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Removes the prefetch lists of disks and saved memory that the cluster state no longer references. */
final class UnusedPrefetchLists {
    private static final Logger LOG = LoggerFactory.getLogger(UnusedPrefetchLists.class);
    private static final int KEYS_PER_TRANSACTION = 1_000;

    private static final ChunkSink DISCARD = new ChunkSink() {
        @Override
        public int put(ChunkId id, ByteBuffer raw) {
            return 0;
        }

        @Override
        public void sync() {}
    };

    private UnusedPrefetchLists() {}

    /** Blocks. If a disk comes into use meanwhile, its next boot records the list again. */
    static void remove(KvStore kvStore, ChunkSource pieces) {
        try {
            for (List<Op> batch : Batches.of(deletions(kvStore.now(), pieces), KEYS_PER_TRANSACTION)) {
                kvStore.commit(new Txn(UUID.randomUUID().toString(), List.of(), batch))
                        .toCompletableFuture()
                        .join();
            }
        } catch (UncheckedIOException e) {
            // The marking reads the same manifest, and reports its owner.
            LOG.info("cannot find the unused prefetch lists: {}", e.getMessage());
        }
    }

    static List<Op> deletions(KvState state, ChunkSource pieces) {
        Set<String> unused = new TreeSet<>();
        state.under(Kind.FIRST_READS.key("")).forEach(entry -> unused.add(entry.key()));
        Roots roots = new Roots();
        state.under("").forEach(roots::add);
        roots.manifests().forEach(id -> unused.remove(Kind.FIRST_READS.key(id.hex())));
        for (ImageEntry image : ClusterState.of(state).all(Kind.IMAGES).values()) {
            if (!unused.isEmpty()) {
                String rootDisk = image.defaultRootDisk((disk, bytes) -> enlargedId(disk, bytes, pieces));
                unused.remove(Kind.FIRST_READS.key(rootDisk));
            }
        }
        return unused.stream().<Op>map(Op.Delete::new).toList();
    }

    private static String enlargedId(String disk, long sizeBytes, ChunkSource pieces) {
        try {
            return ManifestStore.write(
                            ManifestStore.read(ChunkId.ofHex(disk), pieces).sized(sizeBytes), DISCARD)
                    .hex();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
