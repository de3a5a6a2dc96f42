package dev.stardust.cluster.kv;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/** Runs Raft peers inside the test process, each with its own port and directory. */
final class TestPeers implements AutoCloseable {
    final UUID group = UUID.randomUUID();
    final Map<String, RaftKvStore> running = new LinkedHashMap<>();
    private final Map<String, String> addresses = new LinkedHashMap<>();
    private final Path dir;
    private final long snapshotThreshold;
    private final long deadlineMs;

    TestPeers(Path dir, long snapshotThreshold, long deadlineMs) {
        this.deadlineMs = deadlineMs;
        this.dir = dir;
        this.snapshotThreshold = snapshotThreshold;
    }

    static int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }

    Path directory(String id) {
        return dir.resolve(id);
    }

    String address(String id) throws IOException {
        String known = addresses.get(id);
        if (known == null) {
            known = "127.0.0.1:" + freePort();
            addresses.put(id, known);
        }
        return known;
    }

    /** Gives a stopped peer another port. */
    String move(String id) throws IOException {
        addresses.remove(id);
        return address(id);
    }

    private RaftSettings tuned(RaftSettings settings) {
        return settings.withTimes(deadlineMs, 500).withSnapshotThreshold(snapshotThreshold);
    }

    RaftSettings first(String id) throws IOException {
        return tuned(RaftSettings.first(id, address(id), group, directory(id)));
    }

    RaftSettings joining(String id) throws IOException {
        return tuned(RaftSettings.joining(id, address(id), group, directory(id)));
    }

    RaftKvStore start(RaftSettings settings) throws IOException {
        RaftKvStore kvStore = RaftKvStore.start(settings);
        running.put(settings.peerId(), kvStore);
        return kvStore;
    }

    void stop(String id) {
        running.remove(id).close();
    }

    /** Starts a cluster: n1 creates it, and the others join one at a time. */
    List<RaftKvStore> cluster(int size) throws Exception {
        List<RaftKvStore> all = new ArrayList<>();
        all.add(start(first("n1")));
        for (int i = 2; i <= size; i++) {
            all.add(start(joining("n" + i)));
            await(all.get(0).addPeer("n" + i, address("n" + i)));
        }
        return all;
    }

    /** Waits for a ready leader and returns its id. */
    String leader() throws Exception {
        String[] leader = new String[1];
        eventually("a leader is ready", () -> {
            leader[0] = running.entrySet().stream()
                    .filter(e -> e.getValue().leaderTerm().isPresent())
                    .map(Map.Entry::getKey)
                    .findFirst()
                    .orElse(null);
            return leader[0] != null;
        });
        return leader[0];
    }

    static Txn put(String key, String value) {
        return new Txn(UUID.randomUUID().toString(), List.of(), List.of(new Op.Put(key, value)));
    }

    @Override
    public void close() {
        running.values().forEach(RaftKvStore::close);
    }
}
