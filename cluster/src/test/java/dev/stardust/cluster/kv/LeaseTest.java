package dev.stardust.cluster.kv;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LeaseTest {
    private static final long TTL_MS = 3_000;

    @TempDir
    Path dir;

    private static final class Holder implements LeaseListener {
        private final AtomicLong until = new AtomicLong();
        private final AtomicInteger losses = new AtomicInteger();

        @Override
        public void confirmedUntil(long untilNs) {
            until.set(untilNs);
        }

        @Override
        public void lost() {
            losses.incrementAndGet();
        }
    }

    @Test
    void hostThatReceivesNothingDoesNotRenew() throws Exception {
        FakeKvStore kvStore = new FakeKvStore();
        CountDownLatch asked = new CountDownLatch(2);
        CompletableFuture<Void> hears = new CompletableFuture<>();
        kvStore.hearsBy(() -> {
            asked.countDown();
            return hears;
        });
        LeaseKeeper keeper = LeaseKeeper.start(kvStore, "deaf", "boot-1", 100, System::nanoTime, new Holder());
        try (keeper) {
            eventually("it wants to renew again", () -> asked.getCount() == 0);
            assertEquals(List.of(), kvStore.now().leaseViews());
            hears.complete(null);
            eventually("it has its lease", () -> kvStore.now().get("alive/deaf").isPresent());
        }
    }

    @Test
    void renewedLeasesSurviveLeaderChangeAndOthersExpire() throws Exception {
        List<AutoCloseable> open = new ArrayList<>();
        try (TestPeers peers = new TestPeers(dir, 10_000, 20_000)) {
            List<RaftKvStore> all = peers.cluster(3);
            for (RaftKvStore each : all) {
                open.add(LeaseExpirer.start(each, 300));
            }
            String leader = peers.leader();
            RaftKvStore stays = peers.running.entrySet().stream()
                    .filter(e -> !e.getKey().equals(leader))
                    .findFirst()
                    .orElseThrow()
                    .getValue();
            List<WatchEvent.LeaseEnded> ended = new CopyOnWriteArrayList<>();
            stays.watch("alive/", event -> {
                if (event instanceof WatchEvent.LeaseEnded e) {
                    ended.add(e);
                }
            });
            Holder living = new Holder();
            Holder leaving = new Holder();
            Holder dying = new Holder();
            open.add(LeaseKeeper.start(stays, "living", "boot-1", TTL_MS, System::nanoTime, living));
            LeaseKeeper left = LeaseKeeper.start(stays, "leaving", "boot-1", TTL_MS, System::nanoTime, leaving);
            LeaseKeeper killed = LeaseKeeper.start(stays, "dying", "boot-1", TTL_MS, System::nanoTime, dying);
            eventually("all are granted", () -> stays.now().under("alive/").size() == 3);
            eventually("confirmed", () -> living.until.get() != 0 && leaving.until.get() != 0);
            assertTrue(await(left.release("leaves")).applied());
            killed.close();
            peers.stop(leader);
            eventually("two leases ended", () -> ended.size() >= 2);
            assertEquals(
                    new WatchEvent.LeaseEnded(
                            "host-leaving", "leaves", ended.get(0).revision()),
                    ended.get(0));
            assertEquals("host-dying", ended.get(1).lease());
            assertTrue(
                    ended.get(1).reason().contains("not renewed"), ended.get(1).reason());
            assertEquals(
                    List.of("alive/living"),
                    await(stays.current()).under("alive/").stream()
                            .map(Entry::key)
                            .toList());
            assertEquals(0, living.losses.get());

            await(stays.commit(new Txn("forced", List.of(), List.of(new Op.LeaseEnd("host-living", "by hand")))));
            eventually(
                    "it noticed and has a new one",
                    () -> living.losses.get() == 1
                            && stays.now().get("alive/living").isPresent());
        } finally {
            for (AutoCloseable each : open) {
                each.close();
            }
        }
    }

    @Test
    void aLengthThatChangesDuringARenewalLosesNoLease() throws Exception {
        FakeKvStore kvStore = new FakeKvStore();
        Holder holder = new Holder();
        Function<KvState, LeaseLength> length = state -> new LeaseLength(
                state.get("length").map(entry -> Long.parseLong(entry.value())).orElse(200L),
                List.of(state.unchanged("length")));
        LeaseKeeper keeper = LeaseKeeper.start(kvStore, "h", "boot-1", length, System::nanoTime, holder);
        try (keeper) {
            eventually("it has its lease", () -> holder.until.get() != 0);
            for (long ttlMs : List.of(600L, 100L)) {
                synchronized (kvStore) {
                    kvStore.beforeNextCommit(() -> kvStore.commit(TestPeers.put("length", Long.toString(ttlMs))));
                }
                eventually(
                        "the lease has its new length",
                        () -> kvStore.now().leaseViews().get(0).ttlMs() == ttlMs);
            }
            assertEquals(0, holder.losses.get());
        }
    }
}
