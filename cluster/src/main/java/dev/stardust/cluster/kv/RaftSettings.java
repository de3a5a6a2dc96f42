package dev.stardust.cluster.kv;

import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.UUID;

/**
 * The settings of a node's Raft peer, which replicates the cluster state.
 *
 * @param peerId this peer's id, never reused in the cluster; a replacement for a lost directory needs a new id
 * @param address the {@code host:port} that this peer listens on and other peers connect to
 * @param groupId the cluster's UUID
 * @param storageDir a dedicated directory for the log, snapshots and identity
 * @param initialPeers only this peer for the first node of a new cluster; empty for a node that joins
 * @param expectExisting whether this peer has been a member before, so that a missing or wiped directory is refused
 * @param maxVoters the number of voters; further peers become listeners
 * @param deadlineMs how long a commit or read is retried before it fails with an unknown outcome
 * @param electionTimeoutMs the shortest election timeout; the longest is twice that
 * @param snapshotThreshold the number of log entries between snapshots
 */
public record RaftSettings(
        String peerId,
        String address,
        UUID groupId,
        Path storageDir,
        List<Peer> initialPeers,
        boolean expectExisting,
        int maxVoters,
        long deadlineMs,
        long electionTimeoutMs,
        long snapshotThreshold) {
    /** Can be raised for nodes that run in an emulated machine. */
    private static final long ELECTION_MS = Long.getLong("stardust.election.ms", 1_000);

    /** A peer and the {@code host:port} of its Raft server. */
    public record Peer(String id, String address) {
        public Peer {
            requireAddress(address);
        }
    }

    public RaftSettings {
        Objects.requireNonNull(groupId, "groupId");
        Objects.requireNonNull(storageDir, "storageDir");
        requireAddress(address);
        initialPeers = List.copyOf(initialPeers);
        if (peerId.isEmpty()) {
            throw new IllegalArgumentException("a Raft peer needs an id");
        }
        if (maxVoters < 1 || maxVoters % 2 == 0) {
            throw new IllegalArgumentException("voters must be 1, 3 or 5, not " + maxVoters);
        }
        if (deadlineMs <= 0 || electionTimeoutMs <= 0 || snapshotThreshold <= 0) {
            throw new IllegalArgumentException("the Raft timeouts and snapshot threshold must be positive");
        }
    }

    /** The first node of a new cluster: the only voter until others are added. */
    public static RaftSettings first(String peerId, String address, UUID groupId, Path storageDir) {
        return of(peerId, address, groupId, storageDir, List.of(new Peer(peerId, address)));
    }

    /** A node that waits until a member adds it by {@link RaftKvStore#addPeer}. */
    public static RaftSettings joining(String peerId, String address, UUID groupId, Path storageDir) {
        return of(peerId, address, groupId, storageDir, List.of());
    }

    private static RaftSettings of(
            String peerId, String address, UUID groupId, Path storageDir, List<Peer> initialPeers) {
        return new RaftSettings(
                peerId, address, groupId, storageDir, initialPeers, false, 3, 20_000, ELECTION_MS, 20_000);
    }

    /** Returns these settings for a peer that has been a member before. */
    public RaftSettings existing() {
        return new RaftSettings(
                peerId,
                address,
                groupId,
                storageDir,
                initialPeers,
                true,
                maxVoters,
                deadlineMs,
                electionTimeoutMs,
                snapshotThreshold);
    }

    public RaftSettings withMaxVoters(int voters) {
        return new RaftSettings(
                peerId,
                address,
                groupId,
                storageDir,
                initialPeers,
                expectExisting,
                voters,
                deadlineMs,
                electionTimeoutMs,
                snapshotThreshold);
    }

    public RaftSettings withTimes(long newDeadlineMs, long newElectionTimeoutMs) {
        return new RaftSettings(
                peerId,
                address,
                groupId,
                storageDir,
                initialPeers,
                expectExisting,
                maxVoters,
                newDeadlineMs,
                newElectionTimeoutMs,
                snapshotThreshold);
    }

    public RaftSettings withSnapshotThreshold(long entries) {
        return new RaftSettings(
                peerId,
                address,
                groupId,
                storageDir,
                initialPeers,
                expectExisting,
                maxVoters,
                deadlineMs,
                electionTimeoutMs,
                entries);
    }

    String host() {
        return address.substring(0, address.lastIndexOf(':'));
    }

    int port() {
        return Integer.parseInt(address.substring(address.lastIndexOf(':') + 1));
    }

    private static void requireAddress(String address) {
        if (!address.matches(".+:\\d{1,5}")) {
            throw new IllegalArgumentException("the address must have the form host:port, but is " + address);
        }
    }
}
