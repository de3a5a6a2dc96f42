package dev.stardust.cluster.kv;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RenewalBatcherTest {
    private static final int HOSTS = 200;
    private static final long TTL_MS = 16_000;

    @TempDir
    Path dir;

    private static Txn renewal(int host) {
        return new Txn(
                UUID.randomUUID().toString(),
                List.of(new Compare.LeaseAlive("l" + host)),
                List.of(new Op.LeaseRenew("l" + host, TTL_MS)));
    }

    /** One cluster serves all checks, because it takes seconds to start. */
    @Test
    void renewalsShareLogEntriesAndNeedALiveLeaseAndAMajority() throws Exception {
        try (TestPeers peers = new TestPeers(dir, 10_000, 20_000)) {
            List<RaftKvStore> all = peers.cluster(3);
            // Host 0 has no lease.
            List<Op> grants = IntStream.rangeClosed(1, HOSTS)
                    .<Op>mapToObj(host -> new Op.LeaseRenew("l" + host, 1))
                    .toList();
            await(all.get(0).commit(new Txn("grants", List.of(), grants)));
            long firstIndex = await(all.get(0).current()).index();

            List<CompletionStage<TxnResult>> results = IntStream.rangeClosed(0, HOSTS)
                    .mapToObj(host -> all.get(host % all.size()).renew(renewal(host)))
                    .toList();
            for (int host = 0; host <= HOSTS; host++) {
                assertEquals(host != 0, await(results.get(host)).applied(), "host " + host);
            }
            KvState state = await(all.get(0).current());
            assertEquals(
                    Collections.nCopies(HOSTS, TTL_MS),
                    state.leaseViews().stream().map(KvStore.LeaseView::ttlMs).toList());
            assertTrue(state.index() - firstIndex < HOSTS / 2, state.index() - firstIndex + " log entries");

            String leader = peers.leader();
            RaftKvStore alone = peers.running.get(leader);
            List.copyOf(peers.running.keySet()).stream()
                    .filter(id -> !id.equals(leader))
                    .forEach(peers::stop);
            CompletableFuture<TxnResult> withoutMajority =
                    alone.renew(renewal(1)).toCompletableFuture();
            eventually("the leader has stepped down", () -> alone.leaderTerm().isEmpty());
            assertTrue(!withoutMajority.isDone() || withoutMajority.isCompletedExceptionally());
        }
    }

    @Test
    void aBatchInWhichALeaseExpiresAtTheLastMomentIsDeclinedAndRevivesNothing() throws Exception {
        FakeKvStore kvStore = new FakeKvStore();
        await(kvStore.commit(new Txn("grant", List.of(), List.of(new Op.LeaseRenew("l1", 1)))));
        kvStore.beforeNextCommit(
                () -> kvStore.commit(new Txn("end", List.of(), List.of(new Op.LeaseEnd("l1", "expired")))));
        Lane lane = Background.shared().lane("batches");
        try {
            assertEquals(Optional.empty(), await(new RenewalBatcher(kvStore, lane).add(renewal(1))));
            assertEquals(List.of(), kvStore.now().leaseViews());
        } finally {
            lane.shutdownNow();
        }
    }

    /** A response without a result makes the host commit the renewal itself, as it does for the expired lease above. */
    @Test
    void anUnreadableResponseIsNoResult() {
        TxnResult result = new TxnResult(true, 1, 1);
        byte[] encoded = TxnCodec.encode(result);
        assertEquals(Optional.of(result), RenewalBatcher.resultIn(encoded));
        assertEquals(Optional.empty(), RenewalBatcher.resultIn(new byte[0]));
        for (long index : List.of(0L, 1L, ByteBuffer.wrap(encoded).getLong())) {
            assertEquals(
                    Optional.empty(),
                    RenewalBatcher.resultIn(
                            ByteBuffer.allocate(Long.BYTES).putLong(index).array()));
        }
    }
}
