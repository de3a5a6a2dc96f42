package dev.stardust.cluster.security.keys;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.FakeKvStore;
import dev.stardust.cluster.kv.KvException;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.security.KeyEnvelope;
import dev.stardust.cluster.security.KeyWrapper.UnavailableException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ClusterKeyStoreTest {
    private static final byte[] KEY = "a key".getBytes(StandardCharsets.US_ASCII);
    private static final String ID = "ba3e426c718a5dff1eede1e23443c49c";
    private static final String SECRET = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
    private static final String VERSION_1 = "stardust-cluster-key-1 " + ID + " " + SECRET + "\n";
    private static final String WRAPPED = ID + ":AAAAAAAAAAAAAAAAb5zeu8xLKfKQ47KZY8Wy6wHG3g8b";

    private final FakeKvStore kvStore = new FakeKvStore();
    private final Set<String> alive = ConcurrentHashMap.newKeySet();
    private final Map<String, ClusterKeyStore> stores = new HashMap<>();

    @TempDir
    Path directory;

    @AfterEach
    void stopAll() {
        stores.values().forEach(ClusterKeyStore::close);
    }

    private Path file(String host) {
        return directory.resolve(host).resolve("cluster.key");
    }

    private void plant(String host, String content) throws IOException {
        Files.createDirectories(file(host).getParent());
        Files.writeString(file(host), content);
    }

    private long fileCount(String host) throws IOException {
        try (Stream<Path> files = Files.list(file(host).getParent())) {
            return files.count();
        }
    }

    private String mode(String host) throws IOException {
        return PosixFilePermissions.toString(Files.getPosixFilePermissions(file(host)));
    }

    private ClusterKeyStore start(String host) {
        alive.add(host);
        return stores.computeIfAbsent(host, same -> new ClusterKeyStore(kvStore, host, file(host), () -> alive));
    }

    private void stop(String host) {
        alive.remove(host);
        stores.remove(host).close();
    }

    private void commit(Op... ops) {
        kvStore.commit(new Txn(UUID.randomUUID().toString(), List.of(), List.of(ops)))
                .toCompletableFuture()
                .join();
    }

    private void awaitHolders(String... hosts) throws Exception {
        eventually("the hosts have the key", () -> KeyEntries.holders(kvStore.now())
                .equals(Set.of(hosts)));
    }

    @Test
    void anUnusedStoreWritesNothing() {
        start("a");
        stop("a");
        assertEquals(0, kvStore.now().revision());
        assertFalse(Files.exists(file("a").getParent()));
    }

    @Test
    void versionOneIsReadAndWritten() throws IOException {
        plant("a", VERSION_1);
        start("b");
        assertArrayEquals(KEY, start("a").unwrap(WRAPPED, "vm-1"));
        assertNotEquals(start("a").wrap(KEY, "vm-1"), start("a").wrap(KEY, "vm-1"));
        assertEquals(VERSION_1, Files.readString(file("b")));
        assertEquals(
                List.of(
                        "settings/cluster-key=\"ID\"",
                        "settings/cluster-key/a=\"holds ID\"",
                        "settings/cluster-key/b=\"holds ID\""),
                kvStore.now().under("").stream()
                        .map(entry -> entry.key() + "=" + entry.value().replace(ID, "ID"))
                        .toList());
    }

    @Test
    void aModifiedOrForeignKeyFailsPermanently() throws IOException {
        plant("a", VERSION_1);
        ClusterKeyStore store = start("a");
        assertThrowsExactly(IOException.class, () -> store.unwrap(WRAPPED, "vm-2"));
        for (int i = 0; i < WRAPPED.length(); i++) {
            String cut = WRAPPED.substring(0, i);
            String modified = cut + (WRAPPED.charAt(i) == '0' ? '1' : '0') + WRAPPED.substring(i + 1);
            assertThrowsExactly(IOException.class, () -> store.unwrap(cut, "vm-1"));
            assertThrowsExactly(IOException.class, () -> store.unwrap(modified, "vm-1"));
        }
    }

    @Test
    void everyHostHasTheKeyWhenTheFirstWrapReturns() throws IOException {
        start("b");
        start("c");
        String wrapped = start("a").wrap(KEY, "vm-1");
        List.of("a", "b", "c").forEach(this::stop);
        for (String host : List.of("a", "b", "c")) {
            assertEquals("rw-------", mode(host));
            assertArrayEquals(KEY, start(host).unwrap(wrapped, "vm-1"));
            stop(host);
        }
    }

    @Test
    void aLaterHostGetsTheKeyAndNoTransactionRevealsIt() throws Exception {
        List<Object> log = new CopyOnWriteArrayList<>();
        kvStore.watch(log::addAll);
        plant("a", VERSION_1);
        start("a").wrap(KEY, "vm-1");
        start("b");
        awaitHolders("a", "b");
        assertEquals(VERSION_1, Files.readString(file("b")));
        assertFalse(log.toString().contains(SECRET));
        byte[] sent = Base64.getDecoder().decode(log.toString().replaceFirst(".*\"sealed [^ ]+ ([^\"]+)\".*", "$1"));
        assertFalse(new String(sent, StandardCharsets.ISO_8859_1).contains(SECRET));
    }

    @Test
    void theLoserOfARaceAdoptsTheWinningKey() throws IOException {
        plant("a", VERSION_1);
        start("a");
        kvStore.beforeNextCommit(() ->
                commit(KeyEntries.put(KeyEntries.ID, ID), KeyEntries.put(KeyEntries.of("a"), KeyEntries.HOLDS + ID)));
        assertEquals(ID, ClusterKey.idOf(start("b").wrap(KEY, "vm-1")));
        assertEquals(1, fileCount("b"));
    }

    @Test
    void aKeyWhoseCommitAppliesAfterACrashIsOnDisk() throws IOException {
        kvStore.beforeNextCommit(() -> {
            throw new KvException("no majority");
        });
        assertThrows(UnavailableException.class, () -> start("a").wrap(KEY, "vm-1"));
        stop("a");
        String proposal =
                ClusterKey.parse(Files.readAllBytes(file("a"))).orElseThrow().id();
        commit(KeyEntries.put(KeyEntries.ID, proposal));
        assertEquals(proposal, ClusterKey.idOf(start("a").wrap(KEY, "vm-1")));
    }

    @Test
    void aMissingDamagedOrForeignFileIsFetchedAgain() throws IOException {
        ClusterKeyStore store = start("b");
        String wrapped = start("a").wrap(KEY, "vm-1");
        Files.delete(file("b"));
        assertArrayEquals(KEY, store.unwrap(wrapped, "vm-1"));
        for (String content : List.of(Files.readString(file("a")).replaceFirst("[0-9a-f]{64}", SECRET), VERSION_1)) {
            plant("b", content);
            assertArrayEquals(KEY, store.unwrap(wrapped, "vm-1"));
        }
        assertEquals(3, fileCount("b"), "the replaced files are kept");
    }

    @Test
    void aLostKeyIsNotReplacedAndWorksOnceItIsRestored() throws Exception {
        commit(KeyEntries.put(KeyEntries.ID, ID));
        ClusterKeyStore store = start("a");
        start("b");
        String message = assertThrows(UnavailableException.class, () -> store.wrap(KEY, "vm-2"))
                .getMessage();
        assertTrue(message.contains(file("a") + " is missing"), message);
        assertThrows(UnavailableException.class, () -> store.unwrap(WRAPPED, "vm-1"));
        assertEquals(Optional.of(ID), KeyEntries.id(kvStore.now()));
        assertFalse(Files.exists(file("a")));

        plant("a", VERSION_1);
        Files.setPosixFilePermissions(file("a"), PosixFilePermissions.fromString("rw-r--r--"));
        assertArrayEquals(KEY, store.unwrap(WRAPPED, "vm-1"));
        awaitHolders("a", "b");
        eventually("the file is private", () -> mode("a").equals("rw-------"));
    }

    @Test
    void onlyAKeyThatNoHostHasCanBeReset() throws Exception {
        start("b");
        String wrapped = start("a").wrap(KEY, "vm-1");
        stop("b");
        Files.delete(file("a"));
        assertThrows(UnavailableException.class, () -> start("a").wrap(KEY, "vm-2"));
        awaitHolders("b");
        assertThrows(ClusterException.class, () -> KeyEntries.reset(kvStore.now(), host -> host));

        commit(new Op.Delete(KeyEntries.of("b")));
        kvStore.change("reset", state -> KeyEntries.reset(state, host -> host))
                .toCompletableFuture()
                .join();
        assertArrayEquals(KEY, start("c").unwrap(start("a").wrap(KEY, "vm-2"), "vm-2"));
        assertThrowsExactly(IOException.class, () -> start("a").unwrap(wrapped, "vm-1"));
    }

    @Test
    void staleInvalidAndRemovedHostsEntriesDoNotDisturbTheExchange() throws Exception {
        plant("a", VERSION_1);
        start("a").wrap(KEY, "vm-1");
        String offer = new KeyEnvelope().offer();
        alive.add("b");
        commit(
                KeyEntries.put(KeyEntries.of("removed"), KeyEntries.REQUESTS + offer),
                KeyEntries.put(KeyEntries.of("b"), KeyEntries.REQUESTS + "AAAA"),
                KeyEntries.put(KeyEntries.of("c"), KeyEntries.SEALED + KeyEnvelope.sealKey(KEY, offer)));
        start("c");
        awaitHolders("a", "c");
        assertEquals(Optional.of(offer), KeyEntries.read(kvStore.now(), KeyEntries.of("removed"), KeyEntries.REQUESTS));
    }

    @Test
    void theKeyIsNotUsedUntilASecondLiveHostHasIt() throws IOException {
        alive.add("b");
        commit(new Op.Put(HostDirectory.HOSTS + "b", "{\"name\": \"node-2\"}"));
        String message = assertThrows(
                        UnavailableException.class, () -> start("a").wrap(KEY, "vm-1"))
                .getMessage();
        assertTrue(message.contains("Try again") && message.endsWith(" node-2"), message);
        assertArrayEquals(KEY, start("b").unwrap(start("a").wrap(KEY, "vm-1"), "vm-1"));
    }

    @Test
    void existingKeyNeedsNoMasterKeyUntilItIsExported() throws Exception {
        plant("a", VERSION_1);
        HostKeys keys = new HostKeys(file("a"), directory.resolve("encrypted"));
        keys.useMasterKeys("m".repeat(32));
        stores.put("a", new ClusterKeyStore(kvStore, "a", keys, () -> alive));
        start("b");
        start("a").export();
        awaitHolders("a", "b");
        assertEquals(VERSION_1, Files.readString(file("a")));
        commit(KeyEntries.exported(ID));
        eventually("the key is wrapped", () -> new KeyFile(file("a")).lockedId().isPresent());
        assertArrayEquals(KEY, start("a").unwrap(WRAPPED, "vm-1"));
    }
}
