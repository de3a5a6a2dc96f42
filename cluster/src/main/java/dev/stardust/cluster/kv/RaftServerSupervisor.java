package dev.stardust.cluster.kv;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.security.Credentials;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.LeaderElectionManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerRpcWithProxy;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.util.ExitUtils;
import org.apache.ratis.util.JavaUtils;
import org.apache.ratis.util.LifeCycle;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs this node's Ratis Raft server. It monitors the server, and restarts it if it shuts itself down. */
final class RaftServerSupervisor {
    private static final Logger LOG = LoggerFactory.getLogger(RaftServerSupervisor.class);
    /** How long {@link #close} waits for the server to stop. */
    static final long LONGEST_CLOSE_MS = 10_000;

    /** The free disk space that a server needs to start: a log segment and a snapshot. */
    private static final long MIN_FREE_BYTES = 4 << 20;

    static {
        // By default, Ratis exits the JVM if a port is in use, or on an uncaught exception in any thread.
        Thread.UncaughtExceptionHandler ours = Thread.getDefaultUncaughtExceptionHandler();
        ExitUtils.disableSystemExit();
        ExitUtils.setTerminateOnUncaughtException(false);
        Thread.setDefaultUncaughtExceptionHandler(ours);
    }

    private final RaftSettings settings;
    private final RaftProperties properties;
    private final Parameters parameters = new Parameters();
    private final RaftGroupId groupId;
    private volatile boolean left;
    private volatile Function<String, Optional<String>> addresses = id -> Optional.empty();
    private final PeerRedirects redirects = new PeerRedirects();
    private final LocalView view;
    private final StateCipher cipher;
    private final KvStateMachine.Renewals renewals;
    private final RaftIdentity identity;
    private final RaftMetaFiles metaFiles;
    private volatile RaftServer server;
    private volatile boolean closed;
    private long restarts;
    private long restartNotBefore = System.nanoTime();
    private boolean mute;

    /** The server whose elections are paused, if any. */
    private volatile RaftServer aside;

    RaftServerSupervisor(
            RaftSettings settings,
            LocalView view,
            Credentials credentials,
            StateCipher cipher,
            KvStateMachine.Renewals renewals)
            throws IOException {
        if (credentials != null) {
            RaftTls.configure(parameters, credentials);
        }
        this.settings = settings;
        this.view = view;
        this.cipher = cipher;
        this.renewals = renewals;
        this.properties = RatisConfig.of(settings);
        this.groupId = RaftGroupId.valueOf(settings.groupId());
        this.identity = RaftIdentity.claim(settings);
        this.metaFiles = new RaftMetaFiles(settings);
        server = start();
        identity.started();
    }

    private RaftServer start() throws IOException {
        List<RaftPeer> peers = settings.initialPeers().stream()
                .map(RaftServerSupervisor::toRaft)
                .toList();
        RaftServer fresh = null;
        try {
            metaFiles.repair();
            if (cipher.isHostEncrypted()) {
                RaftFileEncryption.run(settings.storageDir(), cipher);
            }
            // Other peers may have joined since the last start.
            RaftProperties current = RatisConfig.of(settings);
            fresh = RaftServer.newBuilder()
                    .setServerId(selfId())
                    // A joining node starts without peers. It neither votes nor stands for election until a leader
                    // sends it the log.
                    .setGroup(RaftGroup.valueOf(groupId, peers))
                    .setOption(RaftStorage.StartupOption.RECOVER)
                    .setProperties(current)
                    .setParameters(parameters)
                    .setStateMachineRegistry(id -> {
                        RatisConfig.shortenWaitAfterLostMajority(current, settings);
                        return new KvStateMachine(view, cipher, renewals);
                    })
                    .build();
            fresh.start();
            stopElectionTimerOfListener(fresh.getDivision(groupId));
            metaFiles.backUp();
            return fresh;
        } catch (IOException | RuntimeException e) {
            if (fresh != null) {
                fresh.close();
            }
            Throwable cause = JavaUtils.unwrapCompletionException(e);
            throw new IOException(
                    "cannot start the cluster state server " + settings.peerId() + " at " + settings.address() + ": "
                            + cause.getMessage(),
                    cause);
        }
    }

    /**
     * Avoids a deadlock in Ratis 3.3. It promotes a listener under the server's lock, and there waits for the election
     * timer thread, which takes the same lock when it wakes. A listener does not need that thread, and the promotion
     * starts a new one.
     */
    private static void stopElectionTimerOfListener(RaftServer.Division division) {
        // List the threads first, so that a concurrent promotion cannot get its new timer stopped.
        List<Thread> timers = electionTimers(division);
        if (division.getInfo().isListener()) {
            timers.forEach(Thread::interrupt);
        }
    }

    static List<Thread> electionTimers(RaftServer.Division division) {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> division.getThreadGroup().equals(thread.getThreadGroup())
                        && thread.getName().endsWith("FollowerState"))
                .toList();
    }

    static RaftPeer toRaft(RaftSettings.Peer peer) {
        return RaftPeer.newBuilder().setId(peer.id()).setAddress(peer.address()).build();
    }

    /** Records that this peer has removed itself from the cluster, so that its server is not restarted. */
    void left() {
        left = true;
    }

    RaftProperties properties() {
        return properties;
    }

    Parameters parameters() {
        return parameters;
    }

    RaftGroupId groupId() {
        return groupId;
    }

    RaftPeerId selfId() {
        return RaftPeerId.valueOf(settings.peerId());
    }

    RaftServer server() {
        return server;
    }

    /**
     * Restarts the server if it has shut itself down or lost its log. That happens after a very long pause, a disk
     * error or its removal.
     */
    void restartIfClosed(long nowNs) {
        try {
            if (!closed && !left && nowNs - restartNotBefore >= 0 && !alive()) {
                LOG.warn(
                        "the cluster state server of {} has stopped or cannot write its log; restarting it",
                        settings.peerId());
                restartNotBefore = nowNs + RetryPolicy.BACKOFF.delay(++restarts).toNanos();
                restart();
            } else if (!closed && nowNs - restartNotBefore >= 0 && wasPromoted()) {
                LOG.info("{} is now a voter", settings.peerId());
                restartNotBefore =
                        nowNs + RetryPolicy.BACKOFF.delay(restarts + 1).toNanos();
                restart();
            }
        } catch (IOException | RuntimeException e) {
            LOG.error("cannot start the cluster state server of {}; retrying", settings.peerId(), e);
        }
    }

    /**
     * A server that joined as a listener stays STARTING, and does not vote until it is restarted. Checked twice,
     * because a joining voter is briefly STARTING too.
     */
    private boolean wasPromoted() {
        boolean before = mute;
        mute = isVoterStuckStarting();
        return before && mute;
    }

    private boolean isVoterStuckStarting() {
        return division()
                .filter(d -> d.getInfo().getLifeCycleState() == LifeCycle.State.STARTING
                        && d.getRaftConf().getLogEntryIndex() <= d.getRaftLog().getFlushIndex()
                        && RaftMembers.Membership.of(d.getRaftConf()).votes(settings.peerId()))
                .isPresent();
    }

    /**
     * Pauses elections on a listener. Call every second. A Ratis server that was demoted while running still acts as a
     * follower: when the leader is silent it stands for election, finds that it has no vote and shuts down. Its host
     * then cannot renew its lease with the next leader.
     */
    void standOnlyAsVoter() {
        RaftServer now = server;
        RaftServer.Division running = division()
                .filter(d -> d.getInfo().getLifeCycleState() == LifeCycle.State.RUNNING)
                .orElse(null);
        if (running == null) {
            return;
        }
        boolean listens = running.getRaftConf().getPeer(selfId(), RaftPeerRole.LISTENER) != null
                && !RaftMembers.Membership.of(running.getRaftConf()).votes(settings.peerId());
        try {
            if (listens != areElectionsPaused()) {
                now.leaderElectionManagement(
                        listens
                                ? LeaderElectionManagementRequest.newPause(ClientId.randomId(), selfId(), groupId, 0)
                                : LeaderElectionManagementRequest.newResume(ClientId.randomId(), selfId(), groupId, 0));
                aside = listens ? now : null;
            }
        } catch (IOException | RuntimeException e) {
            LOG.debug("cannot pause or resume elections on {}, will retry", settings.peerId(), e);
        }
    }

    /** Makes another voter the leader, if this peer leads and that voter responds. Blocks. */
    void transferLeadership(RaftPeer heir) {
        if (leaderTerm().isEmpty()) {
            return;
        }
        try {
            server.transferLeadership(new TransferLeadershipRequest(
                    ClientId.randomId(), selfId(), groupId, 0, heir.getId(), 2 * settings.electionTimeoutMs()));
        } catch (IOException e) {
            LOG.info("cannot transfer the leadership to {}: {}", heir.getId(), e.getMessage());
        }
    }

    boolean areElectionsPaused() {
        return server.equals(aside);
    }

    private void restart() throws IOException {
        server.close();
        RaftServer fresh = start();
        synchronized (this) {
            server = fresh;
            if (closed) {
                fresh.close();
            }
        }
    }

    private boolean alive() {
        return server.getLifeCycleState() == LifeCycle.State.RUNNING
                && division()
                        .map(d -> !d.getInfo().getLifeCycleState().isClosingOrClosed() && !needsRestart(d))
                        .orElse(false);
    }

    /**
     * Whether the log is no longer writable and a restart would help. A single peer on a full disk still serves reads,
     * and could not start again. One of several peers would obstruct the others.
     */
    private boolean needsRestart(RaftServer.Division division) {
        return division.getStateMachine() instanceof KvStateMachine machine
                && machine.logFailed()
                && (division.getRaftConf().getCurrentPeers().size() > 1
                        || settings.storageDir().toFile().getUsableSpace() >= MIN_FREE_BYTES);
    }

    Optional<RaftServer.Division> division() {
        try {
            return Optional.of(server.getDivision(groupId));
        } catch (IOException e) {
            LOG.debug("the Raft group is not available", e);
            return Optional.empty();
        }
    }

    Optional<RaftPeerId> leader() {
        return division().map(d -> d.getInfo().getLeaderId());
    }

    /**
     * Whether this peer has recently heard from its leader or, as the leader, from a majority. A heartbeat is due every
     * half election timeout.
     */
    boolean hasRecentContact() {
        long overdueMs = settings.electionTimeoutMs() * 3 / 4;
        // A server that is still STARTING does not track these times.
        RaftServer.Division running = division()
                .filter(d -> d.getInfo().getLifeCycleState() == LifeCycle.State.RUNNING
                        && d.getInfo().getLeaderId() != null)
                .orElse(null);
        if (running == null) {
            return false;
        }
        var role = running.getInfo().getRoleInfoProto();
        if (role.hasFollowerInfo()) {
            // A leader that steps down resets this time, and briefly still names itself as the leader.
            return !selfId().equals(running.getInfo().getLeaderId())
                    && running.getInfo().getLeaderId() != null
                    && role.getFollowerInfo().getLeaderInfo().getLastRpcElapsedTimeMs() < overdueMs;
        }
        RaftMembers.Membership members = RaftMembers.Membership.of(running.getRaftConf());
        long heard = role.getLeaderInfo().getFollowerInfoList().stream()
                .filter(other -> other.getLastRpcElapsedTimeMs() < overdueMs
                        && members.votes(other.getId().getId().toStringUtf8()))
                .count();
        return role.hasLeaderInfo() && heard >= members.voters().size() / 2;
    }

    Optional<RaftPeer> peer(RaftPeerId id) {
        return division().map(d -> d.getRaftConf().getPeer(id, RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER));
    }

    void useAddresses(Function<String, Optional<String>> byPeerId) {
        addresses = byPeerId;
    }

    /** Returns a peer's current address. The Raft configuration has the address at which the peer joined. */
    String addressOf(RaftPeer peer) {
        return addresses.apply(peer.getId().toString()).orElse(peer.getAddress());
    }

    /** Reconnects the server to the peers whose addresses have changed. Call every second. */
    void followAddresses() {
        division().ifPresent(running -> {
            var rpc = (RaftServerRpcWithProxy<?, ?>) running.getRaftServer().getServerRpc();
            Stream.of(RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER)
                    .flatMap(role -> running.getRaftConf().getAllPeers(role).stream())
                    .filter(peer -> !peer.getId().equals(selfId()))
                    .forEach(peer -> redirects.apply(rpc.getProxies(), peer, addressOf(peer)));
        });
    }

    Optional<RaftConfiguration> configuration() {
        return division().map(RaftServer.Division::getRaftConf);
    }

    /** Never cached, because a stale value would let a deposed leader keep acting. */
    OptionalLong leaderTerm() {
        RaftServer.Division division = division().orElse(null);
        if (division == null) {
            return OptionalLong.empty();
        }
        long before = division.getInfo().getCurrentTerm();
        boolean ready = division.getInfo().isLeaderReady();
        // Terms only grow, so an unchanged term means that the leadership was in that term.
        return ready && division.getInfo().getCurrentTerm() == before ? OptionalLong.of(before) : OptionalLong.empty();
    }

    /**
     * Closes the server and waits until it has stopped writing. Ratis's close returns immediately if the server is
     * already closing.
     */
    void close() throws IOException {
        RaftServer last;
        synchronized (this) {
            closed = true;
            last = server;
        }
        Optional<RaftServer.Division> division = division();
        last.close();
        awaitClosed(last::getLifeCycleState);
        if (division.isPresent()) {
            awaitClosed(division.get().getInfo()::getLifeCycleState);
        }
    }

    private void awaitClosed(Supplier<LifeCycle.State> state) throws IOException {
        if (!RetryPolicy.FAST
                .within(Duration.ofMillis(LONGEST_CLOSE_MS))
                .await(() -> state.get() == LifeCycle.State.CLOSED)) {
            throw new IOException("the cluster state server of " + settings.peerId()
                    + " did not stop in time: it is still " + state.get());
        }
    }

    /** Backs up the metadata files that a full disk could destroy. Call every second. */
    void backUpMetaFiles() {
        if (!closed) {
            metaFiles.backUp();
        }
    }
}
