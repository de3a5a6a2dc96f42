package dev.stardust.chaos.bench.cluster;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.kv.LeaseExpirer;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.LeaseListener;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.kv.RaftSettings;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.node.member.NodeRuntime;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/** The Raft peers of {@link PeersPart}, which are numbered from 0. Peer 0 creates the cluster. */
record RaftPeers(Path directory, UUID group, int portBase) {
    /** This peer is a voter in the benchmark's own JVM. It adds the later peers and observes the log. */
    static final int OBSERVER = 1;

    private static final int JOIN_TIMEOUT_MS = 1_800_000;

    /** Runs the peers of {@link #process} until standard input is closed. */
    public static void main(String[] args) throws IOException, InterruptedException {
        RaftPeers peers = new RaftPeers(Path.of(args[0]), UUID.fromString(args[1]), Integer.parseInt(args[2]));
        int from = Integer.parseInt(args[3]);
        Background.shared().run("parent-watch", RaftPeers::exitWithParent);
        List<RaftKvStore> started = new ArrayList<>();
        for (int n = from; n < Integer.parseInt(args[4]); n++) {
            started.add(peers.start(n));
            Files.createFile(peers.startedMark(n));
        }
        for (RaftKvStore kvStore : started) {
            kvStore.awaitAdded(JOIN_TIMEOUT_MS);
        }
        // Real hosts do not renew in step, which would need fewer batches.
        long renewalMs = ClusterSetting.LEASE.ms(ClusterState.EMPTY) / 4;
        for (int i = 0; i < started.size(); i++) {
            keepLease(started.get(i), from + i);
            Thread.sleep(renewalMs / started.size());
        }
        if (from == 0) {
            // Only a member can add a peer.
            LocalCluster.await(
                    "the observer listens", JOIN_TIMEOUT_MS, () -> Files.exists(peers.startedMark(OBSERVER)));
            started.get(0)
                    .addPeer(id(OBSERVER), peers.address(OBSERVER))
                    .toCompletableFuture()
                    .join();
        }
        Thread.currentThread().join();
    }

    private static void exitWithParent() {
        try {
            System.in.transferTo(OutputStream.nullOutputStream());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } finally {
            Runtime.getRuntime().halt(0);
        }
    }

    /** Returns the process that runs the peers from {@code from} up to, but not including, {@code to}. */
    ProcessBuilder process(int from, int to) {
        return NodeJvm.builder(RaftPeers.class, directory, group, portBase, from, to);
    }

    RaftKvStore start(int n) throws IOException {
        Path storage = directory.resolve(id(n));
        return RaftKvStore.start(
                n == 0
                        ? RaftSettings.first(id(n), address(n), group, storage)
                        : RaftSettings.joining(id(n), address(n), group, storage));
    }

    /** Renews the peer's lease and watches the others as a node does, until the result is closed. */
    static AutoCloseable keepLease(RaftKvStore kvStore, int n) {
        LeaseExpirer expirer = LeaseExpirer.start(kvStore, NodeRuntime.LEASE_MARGIN_MS);
        LeaseListener unheard = new LeaseListener() {
            @Override
            public void confirmedUntil(long untilNs) {}

            @Override
            public void lost() {}
        };
        LeaseKeeper keeper = LeaseKeeper.start(
                kvStore, id(n), UUID.randomUUID().toString(), ClusterSetting::leaseLength, System::nanoTime, unheard);
        return () -> {
            keeper.close();
            expirer.close();
        };
    }

    /** Returns an id as long as a node's, because every message of the leader lists all ids. */
    static String id(int n) {
        return "node-%d-%08x".formatted(n, n);
    }

    String address(int n) {
        return "127.0.0.1:" + (portBase + n);
    }

    /** Returns the file that exists once the peer listens. */
    Path startedMark(int n) {
        return directory.resolve(n + ".started");
    }
}
