package dev.stardust.cluster.kv;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;

import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.cluster.security.keys.ClusterKeyStore;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the key store on real Raft peers, whose local views lag behind the leader. */
@Tag("soak")
class ClusterKeyRaceTest {
    private static final byte[] KEY = {1, 2, 3};

    @TempDir
    Path directory;

    @Test
    void concurrentFirstUsesAgreeOnOneKeyThatNeedsNoMajority() throws Exception {
        List<ClusterKeyStore> stores = new ArrayList<>();
        List<Future<String>> wrapped;
        ExecutorService threads = Executors.newCachedThreadPool();
        try (TestPeers peers = new TestPeers(directory, 1_000, 30_000)) {
            peers.cluster(3);
            Set<String> hosts = Set.copyOf(peers.running.keySet());
            peers.running.forEach((id, kvStore) ->
                    stores.add(new ClusterKeyStore(kvStore, id, directory.resolve(id + ".key"), () -> hosts)));
            wrapped = threads.invokeAll(stores.stream()
                    .<Callable<String>>map(store -> () -> wrap(store))
                    .toList());
        } finally {
            threads.shutdownNow();
            stores.forEach(ClusterKeyStore::close);
        }
        for (ClusterKeyStore store : stores) {
            for (Future<String> text : wrapped) {
                assertArrayEquals(KEY, store.unwrap(text.get(), "vm"));
            }
        }
    }

    private static String wrap(KeyWrapper store) throws Exception {
        List<String> result = new ArrayList<>();
        eventually(() -> result.add(store.wrap(KEY, "vm")));
        return result.get(0);
    }
}
