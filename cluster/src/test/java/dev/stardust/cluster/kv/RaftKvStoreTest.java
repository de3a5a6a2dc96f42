package dev.stardust.cluster.kv;

import static dev.stardust.testing.Eventually.await;
import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.protocol.exceptions.ReconfigurationTimeoutException;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.util.LifeCycle;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RaftKvStoreTest {
    @TempDir
    Path dir;

    private TestPeers peers;

    @BeforeEach
    void prepare() {
        peers = new TestPeers(dir, 1_000, 20_000);
    }

    @AfterEach
    void stop() {
        peers.close();
    }

    private static List<String> values(List<Entry> entries) {
        return entries.stream().map(Entry::value).toList();
    }

    @Test
    void singleVoterCommitsReadsWatchesAndRestarts() throws Exception {
        RaftKvStore one = peers.start(peers.first("n1"));
        List<WatchEvent> seen = Collections.synchronizedList(new ArrayList<>());
        KvStore.Watch watch = one.watch("a/", seen::add);
        Txn create = new Txn(
                "request-1",
                List.of(new Compare.Absent("a/k")),
                List.of(new Op.LeaseRenew("l", 1000), new Op.Put("a/k", "1", "l"), new Op.Put("b", "2")));
        TxnResult result = await(one.commit(create));
        assertEquals(new TxnResult(true, 1, result.term()), result);
        assertEquals(result, await(one.commit(create)), "a retry answers the same");
        assertEquals(List.of("1"), values(await(one.current()).under("a/")));
        assertEquals(
                List.of(new KvStore.LeaseView("l", 1000, 1)),
                await(one.current()).leaseViews());
        assertEquals(1, one.now().get("b").orElseThrow().modRevision());
        assertEquals("n1", one.leader().orElseThrow());
        await(one.commit(new Txn("request-2", List.of(), List.of(new Op.LeaseEnd("l", "gone")))));
        eventually("three events", () -> seen.size() == 3);
        assertEquals(
                List.of(
                        new WatchEvent.Written(new Entry("a/k", "1", 1, 1, "l"), 1),
                        new WatchEvent.Deleted("a/k", 2),
                        new WatchEvent.LeaseEnded("l", "gone", 2)),
                seen);
        watch.close();
        await(one.commit(TestPeers.put("a/later", "")));
        assertEquals(3, seen.size());

        peers.stop("n1");
        RaftKvStore again = peers.start(peers.first("n1").existing());
        assertEquals(List.of("", "2"), values(await(again.current()).under("")));
        assertEquals(result, await(again.commit(create)), "a retry after a restart answers the same");
    }

    @Test
    void aReturnedVoterIsAskedForItsVoteAlthoughItsOldConnectionIsSilent() throws Exception {
        RaftKvStore one = peers.cluster(3).get(0);
        RaftSettings third = peers.joining("n3").existing();
        peers.stop("n3");
        await(one.commit(TestPeers.put("missed by n3", ""))); // Now n3 cannot be elected.
        peers.stop("n2");
        eventually("n1 knows no leader", () -> one.leader().isEmpty());

        Socket silent;
        try (ServerSocket port = new ServerSocket(third.port(), 1, InetAddress.getLoopbackAddress())) {
            port.setSoTimeout(60_000);
            silent = port.accept();
        }
        try (silent) {
            peers.start(third);
            assertEquals("n1", peers.leader());
        }
    }

    @Test
    void fullDiskFailsOnlyWritesUntilSpaceIsFreed() throws Exception {
        assertEquals("root", System.getProperty("user.name"), "this test mounts a small tmpfs: run it as root");
        Path small = Files.createDirectory(dir.resolve("small"));
        run("mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", small.toString());
        try (TestPeers full = new TestPeers(small, 1_000, 20_000)) {
            RaftKvStore one = full.start(full.first("n1"));
            await(one.commit(TestPeers.put("before", "x")));
            Path ballast = small.resolve("ballast");
            assertThrows(IOException.class, () -> Files.write(ballast, new byte[8 << 20]));
            String large = "y".repeat(40_000);
            CompletionStage<TxnResult> waiting = one.commit(
                    new Txn("large", List.of(), List.of(new Op.Put("large/1", large), new Op.Put("large/2", large))));
            eventually("the log is lost", () -> logFailed(one));
            assertEquals(List.of("x"), values(await(one.current()).under("before")));
            Files.delete(ballast);
            assertTrue(await(waiting).applied());
            assertEquals(List.of("x", large, large), values(await(one.current()).under("")));
        } finally {
            run("umount", "-l", small.toString());
        }
    }

    @Test
    @Tag("soak")
    void aVoterWhoseDiskIsFullDuringAnElectionComesBackInALaterTerm() throws Exception {
        assertEquals("root", System.getProperty("user.name"), "this test mounts a small tmpfs: run it as root");
        Path small = Files.createDirectory(peers.directory("n2"));
        run("mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", small.toString());
        try {
            RaftKvStore two = peers.cluster(2).get(1);
            await(two.commit(TestPeers.put("before", "x")));
            long term = peers.running.get(peers.leader()).leaderTerm().orElseThrow();
            Path vote = small.resolve(peers.group + "/current/raft-meta");
            eventually(
                    "its vote is kept", () -> Path.of(vote + ".kept").toFile().length() > 0);
            Path ballast = small.resolve("ballast");
            assertThrows(IOException.class, () -> Files.write(ballast, new byte[8 << 20]));
            peers.stop("n1");
            eventually(
                    "an election is needed",
                    () -> peers.running.get("n2").leaderTerm().isEmpty());
            peers.start(peers.first("n1").existing());
            peers.stop("n2");
            Files.delete(ballast);
            // Simulates what Ratis does on a full disk, unless another of its files has just freed a block.
            Files.delete(vote);
            Files.createFile(vote);

            two = peers.start(peers.joining("n2").existing());
            assertTrue(await(two.commit(TestPeers.put("after", "y"))).term() > term + 1);
            assertEquals(List.of("y", "x"), values(await(two.current()).under("")));
        } finally {
            peers.close();
            run("umount", "-l", small.toString());
        }
    }

    @Test
    @Tag("soak")
    void leaderWithStalledDiskStepsDown() throws Exception {
        peers.cluster(3);
        RaftKvStore stalled = peers.running.get(peers.leader());
        RaftKvStore other = peers.running.values().stream()
                .filter(peer -> !peer.equals(stalled))
                .findAny()
                .orElseThrow();
        await(other.commit(TestPeers.put("before", "x")));
        StalledLog log = new StalledLog(stalled);
        try (log) {
            assertTrue(await(other.commit(TestPeers.put("meanwhile", "y"))).applied());
            eventually("it leads no more", () -> stalled.leaderTerm().isEmpty());
        }
        assertEquals(List.of("y"), values(await(stalled.current()).under("meanwhile")));
    }

    @Test
    @Tag("soak")
    void listenerSurvivesLossOfTwoLeaders() throws Exception {
        RaftKvStore listener = peers.cluster(4).get(3);
        Object server = listener.host().server();
        peers.stop(peers.leader());
        await(listener.commit(TestPeers.put("after", "one")));
        eventually("it will not stand", listener.host()::areElectionsPaused);
        peers.stop(peers.leader());
        eventually(
                "its time to stand has come",
                () -> listener.host().division().orElseThrow().getInfo().isCandidate());

        for (String id : List.of("n1", "n2", "n3")) {
            if (!peers.running.containsKey(id)) {
                peers.start((id.equals("n1") ? peers.first(id) : peers.joining(id)).existing());
            }
        }
        assertTrue(await(listener.commit(TestPeers.put("after", "two"))).applied());
        assertEquals(server, listener.host().server());
    }

    @Test
    @Tag("soak")
    void isolatedLeaderNoticesLossOfContact() throws Exception {
        peers.cluster(2);
        String leading = peers.leader();
        RaftKvStore leader = peers.running.get(leading);
        await(leader.current());
        await(leader.heard());
        peers.stop(leading.equals("n1") ? "n2" : "n1");
        eventually("a heartbeat is overdue", () -> !leader.host().hasRecentContact());
        CompletableFuture<?> heard = leader.heard().toCompletableFuture();
        eventually("it has stepped down", () -> leader.leaderTerm().isEmpty());
        assertFalse(heard.isDone());
    }

    private static boolean logFailed(RaftKvStore kvStore) {
        return kvStore.host()
                .division()
                .map(division -> ((KvStateMachine) division.getStateMachine()).logFailed())
                .orElse(false);
    }

    private static void run(String... command) throws IOException, InterruptedException {
        assertEquals(0, new ProcessBuilder(command).inheritIO().start().waitFor());
    }

    @Test
    void leaderThatRemovesItselfFirstHandsOver() throws Exception {
        List<RaftKvStore> all = peers.cluster(2);
        RaftKvStore leaving = peers.running.get(peers.leader());
        RaftKvStore staying = all.get(1 - all.indexOf(leaving));
        long term = await(staying.commit(TestPeers.put("before", "x"))).term();

        await(leaving.removePeer(peers.leader()));

        assertTrue(staying.host().division().orElseThrow().getInfo().getCurrentTerm() > term);
        assertTrue(await(staying.commit(TestPeers.put("after", "y"))).applied());
    }

    @Test
    void transactionOfAnOldTermDoesNotApply() throws Exception {
        RaftKvStore one = peers.start(peers.first("n1"));
        peers.leader();
        long term = one.leaderTerm().orElseThrow();
        assertTrue(await(one.commit(inTerm(term))).applied());
        peers.stop("n1");
        RaftKvStore again = peers.start(peers.first("n1").existing());
        peers.leader();
        assertTrue(again.leaderTerm().orElseThrow() > term);
        assertFalse(await(again.commit(inTerm(term))).applied());
    }

    private static Txn inTerm(long term) {
        return new Txn(
                "decided-" + System.nanoTime(), List.of(new Compare.InTerm(term)), List.of(new Op.Put("decided", "")));
    }

    @Test
    void aClusterGrowsOneByOneAndLaterPeersListen() throws Exception {
        List<RaftKvStore> all = peers.cluster(1);
        RaftKvStore one = all.get(0);
        await(one.commit(TestPeers.put("before", "x")));
        RaftKvStore two = peers.start(peers.joining("n2"));
        RaftKvStore three = peers.start(peers.joining("n3"));
        // Requested concurrently. Raft refuses to go from 1 to 3 voters in one change, so the changes must be
        // serialized.
        CompletionStage<RaftKvStore.Role> secondAdded = one.addPeer("n2", peers.address("n2"));
        CompletionStage<RaftKvStore.Role> thirdAdded = one.addPeer("n3", peers.address("n3"));
        assertEquals(RaftKvStore.Role.VOTER, await(secondAdded));
        assertEquals(RaftKvStore.Role.VOTER, await(thirdAdded));
        assertEquals(RaftKvStore.Role.VOTER, await(one.addPeer("n3", peers.address("n3"))), "repeated");
        assertEquals(List.of("n1", "n2", "n3"), one.voters());

        RaftKvStore four = peers.start(peers.joining("n4"));
        assertEquals(RaftKvStore.Role.LISTENER, await(two.addPeer("n4", peers.address("n4"))), "asked of a follower");
        assertTrue(await(four.commit(TestPeers.put("from-listener", "y"))).applied());
        for (RaftKvStore each : List.of(one, two, three, four)) {
            assertEquals(List.of("x", "y"), values(await(each.current()).under("")));
        }
        assertEquals(List.of("n1", "n2", "n3"), one.voters());

        await(one.removePeer("n3"));
        eventually("n3 votes no more", () -> one.voters().equals(List.of("n1", "n2")));
        assertTrue(await(one.commit(TestPeers.put("after", "z"))).applied());
    }

    @Test
    void listenerReplacesDeadVoterWhichReturnsAsListener() throws Exception {
        RaftKvStore one = peers.cluster(4).get(0);
        peers.stop("n3");
        assertFalse(await(one.replaceVoter("n3", List.of("n2"))));
        assertTrue(await(one.replaceVoter("n3", List.of("n4"))));
        assertEquals(List.of("n1", "n2", "n4"), one.voters());

        eventually(
                "n4 knows that it votes", () -> peers.running.get("n4").voters().contains("n4"));
        peers.stop("n1");
        eventually("n4 has restarted as a voter", () -> peers.running
                .get("n4")
                .host()
                .division()
                .filter(division -> division.getInfo().getLifeCycleState() == LifeCycle.State.RUNNING)
                .isPresent());
        assertTrue(peers.running.get("n2").reachesMajority(), "two of three are there, though none of them leads yet");
        assertTrue(await(peers.running.get(peers.leader()).commit(TestPeers.put("k", "of two")))
                .applied());
        peers.start(peers.joining("n1").existing());
        RaftKvStore back = peers.start(peers.joining("n3").existing());
        eventually("n3 knows that it listens", () -> back.voters().equals(List.of("n1", "n2", "n4")));
        assertTrue(await(back.commit(TestPeers.put("l", "of three"))).applied());
        assertEquals(List.of("of two", "of three"), values(await(back.current()).under("")));

        peers.stop("n2");
        assertTrue(await(peers.running.get("n4").replaceVoter("n2", List.of("n3"))));
        eventually("n3 knows that it votes", () -> back.voters().contains("n3"));
        peers.stop("n4");
        assertTrue(await(peers.running.get(peers.leader()).commit(TestPeers.put("m", "again")))
                .applied());
    }

    @Test
    void readsSeeCommitsOfOtherNodes() throws Exception {
        List<RaftKvStore> all = peers.cluster(3);
        for (int i = 0; i < 30; i++) {
            await(all.get(i % 3).commit(TestPeers.put("k", "v" + i)));
            assertEquals(List.of("v" + i), values(all.get(i % 3).now().under("k")), "its own write");
            assertEquals(
                    List.of("v" + i),
                    values(await(all.get((i + 1) % 3).current()).under("k")));
            assertEquals(
                    List.of("v" + i),
                    values(await(all.get((i + 2) % 3).current()).under("k")));
        }
    }

    @Test
    void aNewLeaderTakesOverWithEverythingAcknowledged() throws Exception {
        peers.cluster(3);
        for (int round = 0; round < 2; round++) {
            String leader = peers.leader();
            long term = peers.running.get(leader).leaderTerm().orElseThrow();
            RaftKvStore other = peers.running.entrySet().stream()
                    .filter(e -> !e.getKey().equals(leader))
                    .findFirst()
                    .orElseThrow()
                    .getValue();
            int base = round * 1000;
            List<CompletionStage<TxnResult>> writes = new ArrayList<>();
            for (int i = 0; i < 40; i++) {
                writes.add(other.commit(TestPeers.put("k" + (base + i), "")));
                if (i == 20) {
                    peers.stop(leader);
                }
            }
            for (CompletionStage<TxnResult> write : writes) {
                assertTrue(await(write).applied(), "retried until known");
            }
            assertEquals(40 * (round + 1), await(other.current()).under("k").size());
            String next = peers.leader();
            assertTrue(peers.running.get(next).leaderTerm().orElseThrow() > term);
            assertFalse(await(other.commit(inTerm(term))).applied());
            peers.start(peers.joining(leader).existing().withSnapshotThreshold(1_000));
            RaftKvStore back = peers.running.get(leader);
            assertEquals(40 * (round + 1), await(back.current()).under("k").size());
        }
    }

    @Test
    void laggingPeerCatchesUpFromSnapshot() throws Exception {
        peers = new TestPeers(dir.resolve("small"), 60, 20_000);
        List<RaftKvStore> all = peers.cluster(3);
        RaftKvStore one = all.get(0);
        await(one.commit(TestPeers.put("k0", "x")));
        assertEquals(1, await(all.get(2).current()).under("k").size());
        long behind = all.get(2).host().division().orElseThrow().getInfo().getLastAppliedIndex();
        peers.stop("n3");
        String large = "x".repeat(60_000);
        List<CompletionStage<TxnResult>> writes = new ArrayList<>();
        for (int i = 0; i < 150; i++) {
            writes.add(one.commit(TestPeers.put("k" + i % 10, large)));
        }
        for (CompletionStage<TxnResult> write : writes) {
            await(write);
        }
        await(one.commit(TestPeers.put("k0", "last")));

        // Started alone, n3 has no leader, so it gets nothing before the watch is set. The others must have truncated
        // their logs by then, which happens on the first write after a snapshot.
        for (String id : List.of("n1", "n2")) {
            eventually(id + " cut its log", () -> {
                await(all.get(0).commit(TestPeers.put("k1", "more")));
                return logStart(id) > behind;
            });
        }
        peers.stop("n1");
        peers.stop("n2");
        RaftKvStore three = peers.start(peers.joining("n3").existing());
        List<WatchEvent> seen = Collections.synchronizedList(new ArrayList<>());
        three.watch("k", seen::add);
        one = peers.start(peers.first("n1").existing());
        peers.start(peers.joining("n2").existing());
        assertEquals("last", await(three.current()).under("k0").get(0).value());
        eventually("a resync instead of 150 events", () -> seen.stream().anyMatch(e -> e instanceof WatchEvent.Resync));
        assertTrue(seen.size() < 150, "got " + seen.size());
        await(one.commit(TestPeers.put("k0", "after")));
        assertEquals("after", await(three.current()).under("k0").get(0).value());

        peers.stop("n3");
        RaftKvStore again = peers.start(peers.joining("n3").existing());
        assertEquals("after", await(again.current()).under("k0").get(0).value());
        RaftKvStore four = peers.start(peers.joining("n4"));
        assertEquals(RaftKvStore.Role.LISTENER, await(one.addPeer("n4", peers.address("n4"))));
        assertEquals("after", await(four.current()).under("k0").get(0).value());
    }

    @Test
    @Tag("soak")
    void aPeerCatchesUpWithAStateOf50Megabytes() throws Exception {
        int values = 800;
        peers = new TestPeers(dir.resolve("large"), values / 10, 60_000);
        RaftKvStore one = peers.cluster(1).get(0);
        String large = "x".repeat(KvLimits.MAX_VALUE_BYTES);
        for (int first = 0; first < values; first += 10) {
            List<Op> puts = IntStream.range(first, first + 10)
                    .<Op>mapToObj(i -> new Op.Put("large/" + i, large))
                    .toList();
            await(one.commit(new Txn("from-" + first, List.of(), puts)));
        }
        eventually("the values are in a snapshot, and the log is cut", () -> {
            await(one.commit(TestPeers.put("filler", "")));
            return snapshotBytes(one) > 50_000_000 && logStart("n1") > 0;
        });

        RaftKvStore two = peers.start(peers.joining("n2"));
        assertEquals(RaftKvStore.Role.VOTER, await(one.addPeer("n2", peers.address("n2"))));
        assertTrue(await(two.commit(TestPeers.put("after", "y"))).applied());
        assertEquals(
                Collections.nCopies(values, large), values(await(two.current()).under("large/")));
        assertTrue(snapshotBytes(two) > 50_000_000);
    }

    private static long snapshotBytes(RaftKvStore kvStore) {
        SnapshotInfo latest =
                kvStore.host().division().orElseThrow().getStateMachine().getLatestSnapshot();
        return latest == null ? 0 : latest.getFiles().get(0).getFileSize();
    }

    @Test
    void theStateMachineMayBePausedAgainBeforeItIsReloaded() throws Exception {
        RaftKvStore one = peers.start(peers.first("n1"));
        StateMachine machine = one.host().division().orElseThrow().getStateMachine();
        machine.pause();
        machine.pause();
        assertEquals(LifeCycle.State.PAUSED, machine.getLifeCycleState());
        machine.reinitialize();
        assertEquals(LifeCycle.State.RUNNING, machine.getLifeCycleState());
    }

    @Test
    @Tag("soak")
    void aRestartedListenerIsPromotedAndElectsTheNextLeader() throws Exception {
        RaftKvStore one = peers.start(peers.first("n1").withMaxVoters(1));
        RaftKvStore joined = peers.start(peers.joining("n2"));
        assertEquals(RaftKvStore.Role.LISTENER, await(one.addPeer("n2", peers.address("n2"))));
        await(one.commit(TestPeers.put("k", "before")));
        await(joined.current());
        peers.close();
        one = peers.start(peers.first("n1").existing());
        RaftKvStore two = peers.start(peers.joining("n2").existing());
        RaftServer.Division division = two.host().division().orElseThrow();
        assertTrue(division.getInfo().isListener());
        eventually("no election timer can block the promotion", () -> RaftServerSupervisor.electionTimers(division)
                .isEmpty());

        await(one.removePeer("nobody", List.of("n2")));
        eventually(
                "n2 has an election timer",
                () -> RaftServerSupervisor.electionTimers(division).size() == 1);
        await(one.removePeer("n1"));
        eventually("n2 leads", () -> two.leaderTerm().isPresent());
        assertEquals(List.of("before"), values(await(two.current()).under("k")));
    }

    @Test
    @Tag("soak")
    void aNewPeerAtTheAddressOfADeadOneDoesNotAnswerForIt() throws Exception {
        RaftKvStore one = peers.cluster(1).get(0);
        await(one.commit(TestPeers.put("k", "x")));
        RaftKvStore newcomer = peers.start(peers.joining("n2"));
        failToAdd(one, "dead", peers.address("n2"));
        assertEquals(List.of(), newcomer.voters(), "it has accepted no log");
    }

    @Test
    @Tag("soak")
    void joinOfDeadPeerFailsUnderLoadAndListenersKeepFollowing() throws Exception {
        RaftKvStore one = peers.start(peers.first("n1").withMaxVoters(1));
        RaftKvStore listener = peers.start(peers.joining("n2"));
        assertEquals(RaftKvStore.Role.LISTENER, await(one.addPeer("n2", peers.address("n2"))));
        failToAdd(one, "dead", peers.address("dead"));
        await(one.commit(TestPeers.put("after", "x")));
        eventually(
                "the listener has the new entry",
                () -> listener.now().get("after").isPresent());
    }

    /** Makes one attempt, under constant write load. */
    private static void failToAdd(RaftKvStore leader, String id, String address) throws Exception {
        AtomicBoolean triedOnce = new AtomicBoolean();
        CompletableFuture<?> adding =
                leader.addPeer(id, address, () -> triedOnce.getAndSet(true)).toCompletableFuture();
        eventually(
                "the attempt has ended",
                () -> await(leader.commit(TestPeers.put("busy", ""))).applied() && adding.isDone());
        assertTrue(adding.isCompletedExceptionally());
    }

    @Test
    void aPeerWhoseAdditionIsCancelledMeanwhileIsRemovedAgain() throws Exception {
        RaftKvStore one = peers.cluster(1).get(0);
        peers.leader();
        peers.start(peers.joining("n2"));
        AtomicBoolean asked = new AtomicBoolean();
        KvException e = assertThrows(
                KvException.class, () -> await(one.addPeer("n2", peers.address("n2"), () -> asked.getAndSet(true))));
        assertEquals("adding peer n2 was cancelled", e.getMessage());
        assertEquals(List.of(new RaftSettings.Peer("n1", peers.address("n1"))), one.peers());
    }

    @Test
    @Tag("soak")
    void peerWithCompleteLogIsAddedToIdleCluster() throws Exception {
        RaftKvStore one = peers.cluster(1).get(0);
        await(one.commit(TestPeers.put("k", "x")));
        RaftKvStore two = peers.start(peers.joining("n2"));
        SetConfigurationRequest.Arguments withAbsentPeer = SetConfigurationRequest.Arguments.newBuilder()
                .setServersInNewConf(List.of(raftPeer("n1")))
                .setListenersInNewConf(List.of(raftPeer("n2"), raftPeer("absent")))
                .build();
        eventually("a failed attempt has sent n2 the log", () -> {
            SetConfigurationRequest request = new SetConfigurationRequest(
                    ClientId.randomId(), one.host().selfId(), one.host().groupId(), 1, withAbsentPeer);
            assertThrows(
                    ReconfigurationTimeoutException.class,
                    () -> one.host().server().setConfiguration(request));
            return two.now().get("k").isPresent();
        });

        assertEquals(RaftKvStore.Role.VOTER, await(one.addPeer("n2", peers.address("n2"))));
    }

    private RaftPeer raftPeer(String id) throws IOException {
        return RaftServerSupervisor.toRaft(new RaftSettings.Peer(id, peers.address(id)));
    }

    private long logStart(String id) {
        return peers.running
                .get(id)
                .host()
                .division()
                .orElseThrow()
                .getRaftLog()
                .getStartIndex();
    }

    @Test
    @Tag("soak")
    void aServerThatClosedItselfIsStartedAgain() throws Exception {
        List<RaftKvStore> all = peers.cluster(1);
        RaftKvStore one = all.get(0);
        List<WatchEvent> seen = Collections.synchronizedList(new ArrayList<>());
        one.watch("", seen::add);
        await(one.commit(TestPeers.put("k", "1")));
        one.host().server().close(); // Ratis does this after a pause longer than its threshold.
        assertTrue(await(one.commit(TestPeers.put("k", "2"))).applied());
        one.host().division().orElseThrow().close(); // Ratis does this after a failure of the log or the state machine.
        assertTrue(await(one.commit(TestPeers.put("k", "3"))).applied());
        assertEquals(List.of("3"), values(await(one.current()).under("k")));
        eventually("three events", () -> seen.size() >= 3);
        assertEquals(
                List.of("1", "2", "3"),
                seen.stream()
                        .map(e -> assertInstanceOf(WatchEvent.Written.class, e)
                                .entry()
                                .value())
                        .toList(),
                "replaying the log shows nothing twice");
    }

    @Test
    void withoutMajorityOutcomeIsUnknownAndLeaderStepsDown() throws Exception {
        peers = new TestPeers(dir, 1_000, 4_000);
        peers.cluster(3);
        String leader = peers.leader();
        List.copyOf(peers.running.keySet()).stream()
                .filter(id -> !id.equals(leader))
                .forEach(peers::stop);
        RaftKvStore alone = peers.running.get(leader);
        CompletionStage<TxnResult> write = alone.commit(TestPeers.put("k", "lost?"));
        eventually("it steps down", () -> alone.leaderTerm().isEmpty());
        CompletionStage<KvState> read = alone.current();
        KvException e = assertThrows(KvException.class, () -> await(write));
        assertTrue(e.getMessage().contains("outcome unknown"), e.getMessage());
        assertThrows(KvException.class, () -> await(read));
    }

    @Test
    void aWipedVoterIsRefused() throws Exception {
        peers.cluster(2);
        peers.stop("n2");
        try (var files = java.nio.file.Files.walk(peers.directory("n2"))) {
            files.sorted(java.util.Comparator.reverseOrder())
                    .forEach(p -> p.toFile().delete());
        }
        IOException e = assertThrows(
                IOException.class, () -> RaftKvStore.start(peers.joining("n2").existing()));
        assertTrue(e.getMessage().contains("must not vote again"), e.getMessage());
    }

    @Test
    void garbageFromTheNetworkIsRefusedBeforeItIsLogged() throws Exception {
        RaftKvStore one = peers.start(peers.first("n1"));
        await(one.commit(TestPeers.put("k", "1")));
        RaftGroup group = RaftGroup.valueOf(
                RaftGroupId.valueOf(peers.group),
                RaftServerSupervisor.toRaft(new RaftSettings.Peer("n1", peers.address("n1"))));
        try (RaftClient client = RaftClient.newBuilder()
                .setProperties(new RaftProperties())
                .setRaftGroup(group)
                .build()) {
            assertThrows(StateMachineException.class, () -> client.io().send(Message.valueOf("rm -rf")));
        }
        assertTrue(await(one.commit(TestPeers.put("k", "2"))).applied());
    }

    @Test
    void portInUseFailsWithoutExitingTheJvm() throws Exception {
        RaftKvStore one = peers.start(peers.first("n1"));
        RaftSettings second = RaftSettings.first("n2", peers.address("n1"), peers.group, dir.resolve("n2"));
        IOException e = assertThrows(IOException.class, () -> RaftKvStore.start(second));
        assertTrue(e.getMessage().contains(peers.address("n1")), e.getMessage());
        assertTrue(await(one.commit(TestPeers.put("k", ""))).applied());
        assertNull(Thread.getDefaultUncaughtExceptionHandler(), "Ratis's would exit");
    }

    @Test
    @Tag("soak")
    void commitsManyTransactionsConcurrently() throws Exception {
        List<RaftKvStore> all = peers.cluster(3);
        List<CompletionStage<TxnResult>> writes = IntStream.range(0, 300)
                .mapToObj(i -> all.get(i % 3).commit(TestPeers.put("k" + i, "")))
                .toList();
        for (CompletionStage<TxnResult> write : writes) {
            assertTrue(await(write).applied());
        }
        assertEquals(300, await(all.get(1).current()).under("k").size());
        assertEquals(
                300,
                await(all.get(1).current()).under("k").stream()
                        .map(Entry::modRevision)
                        .distinct()
                        .count());
    }

    @Test
    void twoVotersContinueAtNewAddresses() throws Exception {
        await(peers.cluster(2).get(1).commit(TestPeers.put("kept", "1")));
        await(peers.running.get("n2").current());
        List<String> ids = List.of("n1", "n2");
        ids.forEach(peers::stop);
        Map<String, String> moved = Map.of("n1", peers.move("n1"), "n2", peers.move("n2"));
        for (String id : ids) {
            peers.start(peers.joining(id).existing()).useAddresses(peer -> Optional.of(moved.get(peer)));
        }
        for (RaftKvStore peer : peers.running.values()) {
            await(peer.commit(TestPeers.put("later", "2")));
            assertEquals(List.of("1"), values(await(peer.current()).under("kept")));
        }
    }
}
