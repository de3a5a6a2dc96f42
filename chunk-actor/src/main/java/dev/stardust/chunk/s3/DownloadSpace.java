package dev.stardust.chunk.s3;

import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import java.io.File;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import java.util.function.Supplier;

/**
 * Pauses downloads from buckets while any live host is nearly full. A download writes to all hosts, and must leave
 * space for the VMs that have already started.
 *
 * @param store the directory of this host's new chunks
 */
record DownloadSpace(KvStore kvStore, String host, Supplier<File> store) {
    private static final String NEARLY_FULL = BucketState.PREFIX + "nearly-full/";
    private static final long MAX_RESERVE_BYTES = 16L << 30;
    private static final int RESERVE_DIVISOR = 20;

    /** Records in the cluster state whether this host needs a pause. Blocks. */
    void report(boolean downloading) {
        boolean pauses = downloading && isNearlyFull();
        String key = NEARLY_FULL + host;
        if (pauses != kvStore.now().get(key).isPresent()) {
            String lease = LeaseKeeper.leaseOf(host);
            Op op = pauses ? new Op.Put(key, "\"true\"", lease) : new Op.Delete(key);
            kvStore.commit(new Txn(UUID.randomUUID().toString(), List.of(new Compare.LeaseAlive(lease)), List.of(op)))
                    .toCompletableFuture()
                    .join();
        }
    }

    void require() throws IOException {
        if (isNearlyFull()) {
            throw paused(host);
        }
        for (Entry entry : kvStore.now().under(NEARLY_FULL)) {
            String other = entry.key().substring(NEARLY_FULL.length());
            if (!other.equals(host)) {
                throw paused(other);
            }
        }
    }

    private boolean isNearlyFull() {
        File device = store.get();
        return device.getUsableSpace() < Math.min(device.getTotalSpace() / RESERVE_DIVISOR, MAX_RESERVE_BYTES);
    }

    private static IOException paused(String full) {
        return new IOException("the download is paused, because the disk of host " + full
                + " is nearly full: free space, or set --l4-url");
    }
}
