package dev.stardust.cluster.kv;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.security.keys.ClusterKeyStore;
import dev.stardust.cluster.security.keys.HostKeys;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Tag("soak")
@Timeout(120)
class RaftFileEncryptionTest {
    private static final String SECRET = "a secret of the cluster state";

    @TempDir
    Path directory;

    private final UUID group = UUID.randomUUID();

    private static String address() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return "127.0.0.1:" + socket.getLocalPort();
        }
    }

    private static void write(KvStore kvStore, String prefix, int count) {
        for (int i = 0; i < count; i++) {
            kvStore.commit(new Txn(prefix + i, List.of(), List.of(new Op.Put(prefix + i, SECRET.repeat(2_000)))))
                    .toCompletableFuture()
                    .join();
        }
    }

    /** Returns the kinds of the files that contain the text. */
    private Set<String> filesWith(String text) throws IOException {
        Set<String> kinds = new TreeSet<>();
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                if (Files.readString(file, StandardCharsets.ISO_8859_1).contains(text)) {
                    kinds.add(file.getFileName().toString().replaceAll("[^a-z].*", ""));
                }
            }
        }
        return kinds;
    }

    @Test
    void oldAndNewLogsAndSnapshotsAreEncryptedAndReachANewPeer() throws Exception {
        RaftSettings settings = RaftSettings.first("one", address(), group, directory.resolve("one"));
        HostKeys keys = new HostKeys(directory.resolve("key"), directory.resolve("encrypted"));
        try (RaftKvStore plain = RaftKvStore.start(settings.withSnapshotThreshold(16))) {
            write(plain, "old/", 70);
            try (ClusterKeyStore store = new ClusterKeyStore(plain, "one", keys, Set::of)) {
                store.export();
            }
        }
        assertEquals(Set.of("log", "snapshot"), filesWith(SECRET));

        keys.markEncrypted();
        RaftSettings joining = RaftSettings.joining("two", address(), group, directory.resolve("two"));
        try (RaftKvStore one = RaftKvStore.start(settings.existing(), null, keys);
                RaftKvStore two = RaftKvStore.start(joining.withSnapshotThreshold(8), null, keys)) {
            one.addPeer("two", joining.address()).toCompletableFuture().join();
            write(one, "new/", 10);
            KvState state = two.current().toCompletableFuture().join();
            assertEquals(
                    80,
                    state.under("").stream()
                            .filter(entry -> entry.value().equals(SECRET.repeat(2_000)))
                            .count());
        }
        assertEquals(Set.of(), filesWith(SECRET));
        assertEquals(Set.of("snapshot"), filesWith("STDREGEN"));
    }
}
