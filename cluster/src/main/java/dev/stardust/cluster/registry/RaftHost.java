package dev.stardust.cluster.registry;

import dev.stardust.cluster.security.Credentials;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.LeaderElectionManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.util.ExitUtils;
import org.apache.ratis.util.JavaUtils;
import org.apache.ratis.util.LifeCycle;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The Raft server of this process: started, watched, and started again when it closed itself. */
final class RaftHost {
    private static final Logger LOG = LoggerFactory.getLogger(RaftHost.class);
    private static final long LONGEST_REST_NS = 60_000_000_000L;
    /** How long closing waits for a server that closes. */
    static final long LONGEST_CLOSE_MS = 10_000;

    private static final long CLOSE_POLL_NS = 5_000_000L;

    /** What a server needs to start: a piece of its log and a snapshot. */
    private static final long ROOM_BYTES = 4 << 20;

    static {
        // Ratis ends the whole process on a port in use and, by a default handler, on any thread's uncaught exception.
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
    private final LocalView view;
    private final RaftIdentity identity;
    private final RaftMetaFiles metaFiles;
    private volatile RaftServer server;
    private volatile boolean closed;
    private long restNs = 1_000_000_000L;
    private long restartNotBefore = System.nanoTime();
    private boolean mute;

    /** The server that was told not to stand for election, if any. */
    private volatile RaftServer aside;

    RaftHost(RaftSettings settings, LocalView view, Credentials credentials) throws IOException {
        if (credentials != null) {
            RaftTls.configure(parameters, credentials);
        }
        this.settings = settings;
        this.view = view;
        this.properties = RaftProperty.of(settings);
        this.groupId = RaftGroupId.valueOf(settings.groupId());
        this.identity = RaftIdentity.claim(settings);
        this.metaFiles = new RaftMetaFiles(settings);
        server = start();
        identity.started();
    }

    private RaftServer start() throws IOException {
        List<RaftPeer> peers =
                settings.initialPeers().stream().map(RaftHost::toRaft).toList();
        RaftServer fresh = null;
        try {
            metaFiles.mend();
            fresh = RaftServer.newBuilder()
                    .setServerId(selfId())
                    // A joiner starts with no peers at all: it neither votes nor stands until a leader sends it its
                    // log.
                    .setGroup(RaftGroup.valueOf(groupId, peers))
                    .setOption(RaftStorage.StartupOption.RECOVER)
                    .setProperties(properties)
                    .setParameters(parameters)
                    .setStateMachineRegistry(id -> new RegistryStateMachine(view))
                    .build();
            fresh.start();
            stopElectionTimerOfListener(fresh.getDivision(groupId));
            metaFiles.keep();
            return fresh;
        } catch (IOException | RuntimeException e) {
            if (fresh != null) {
                fresh.close();
            }
            Throwable cause = JavaUtils.unwrapCompletionException(e);
            throw new IOException(
                    "the registry peer " + settings.peerId() + " at " + settings.address() + " does not start: "
                            + cause.getMessage(),
                    cause);
        }
    }

    /**
     * Ratis 3.3 promotes a listener under the server's lock and there waits for the thread of its election timer, which takes the same lock
     * whenever it wakes: a deadlock. A listener has no use for that thread, and the promotion starts a new one.
     */
    private static void stopElectionTimerOfListener(RaftServer.Division division) {
        // Listed first: a promotion in between then cannot make it the timer of a voter that is stopped.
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

    /** It has had itself removed: a server that closes for that stays closed. */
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

    /** Starts the server again when it has closed itself or lost its log: after a very long pause, a disk error, or its removal. */
    void restartIfClosed(long nowNs) {
        try {
            if (!closed && !left && nowNs - restartNotBefore >= 0 && !alive()) {
                LOG.warn(
                        "the registry server of {} has closed itself or cannot write its log; starting it again",
                        settings.peerId());
                restartNotBefore = nowNs + restNs;
                restNs = Math.min(2 * restNs, LONGEST_REST_NS);
                restart();
            } else if (!closed && nowNs - restartNotBefore >= 0 && wasPromoted()) {
                LOG.info("{} votes from now on", settings.peerId());
                restartNotBefore = nowNs + restNs;
                restart();
            }
        } catch (IOException | RuntimeException e) {
            LOG.error("the registry server of {} does not start; trying again", settings.peerId(), e);
        }
    }

    /** A server that joined as a listener gives no vote until it restarts: it stays STARTING, as one that joins to vote is for a moment. */
    private boolean wasPromoted() {
        boolean before = mute;
        mute = isMute();
        return before && mute;
    }

    private boolean isMute() {
        return division()
                .filter(d -> d.getInfo().getLifeCycleState() == LifeCycle.State.STARTING
                        && d.getRaftConf().getLogEntryIndex() <= d.getRaftLog().getFlushIndex()
                        && RaftMembers.Membership.of(d.getRaftConf()).votes(settings.peerId()))
                .isPresent();
    }

    /**
     * Every second. A Ratis server that has become a listener while it ran takes itself for a follower: when a leader falls silent
     * it stands, finds that it has no vote, and closes, just when its host needs the next leader for its lease.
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
            if (listens != standsAside()) {
                now.leaderElectionManagement(
                        listens
                                ? LeaderElectionManagementRequest.newPause(ClientId.randomId(), selfId(), groupId, 0)
                                : LeaderElectionManagementRequest.newResume(ClientId.randomId(), selfId(), groupId, 0));
                aside = listens ? now : null;
            }
        } catch (IOException | RuntimeException e) {
            LOG.debug("{} is told later whether it may stand", settings.peerId(), e);
        }
    }

    boolean standsAside() {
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
                        .map(d -> !d.getInfo().getLifeCycleState().isClosingOrClosed() && !isBetterStartedAgain(d))
                        .orElse(false);
    }

    /**
     * Whether it cannot write its log any more and a new start helps. A lone peer on a full disk still answers reads, and would
     * not start; one of several is in the others' way.
     */
    private boolean isBetterStartedAgain(RaftServer.Division division) {
        return division.getStateMachine() instanceof RegistryStateMachine machine
                && machine.logFailed()
                && (division.getRaftConf().getCurrentPeers().size() > 1
                        || settings.storageDir().toFile().getUsableSpace() >= ROOM_BYTES);
    }

    Optional<RaftServer.Division> division() {
        try {
            return Optional.of(server.getDivision(groupId));
        } catch (IOException e) {
            LOG.debug("no division", e);
            return Optional.empty();
        }
    }

    Optional<RaftPeerId> leader() {
        return division().map(d -> d.getInfo().getLeaderId());
    }

    /** Whether it has heard its leader, or as that a majority, since a heartbeat was due: one is in each half of an election's time. */
    boolean hasJustHeard() {
        long overdueMs = settings.electionTimeoutMs() * 3 / 4;
        // One that is still STARTING keeps no such times.
        RaftServer.Division running = division()
                .filter(d -> d.getInfo().getLifeCycleState() == LifeCycle.State.RUNNING
                        && d.getInfo().getLeaderId() != null)
                .orElse(null);
        if (running == null) {
            return false;
        }
        var role = running.getInfo().getRoleInfoProto();
        if (role.hasFollowerInfo()) {
            // One that steps down counts from that moment, and for an instant still takes itself for the leader.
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

    Optional<RaftConfiguration> configuration() {
        return division().map(RaftServer.Division::getRaftConf);
    }

    /** Asked of Ratis each time, never remembered: a stale answer here would be a leader that does not know its end. */
    OptionalLong leaderTerm() {
        RaftServer.Division division = division().orElse(null);
        if (division == null) {
            return OptionalLong.empty();
        }
        long before = division.getInfo().getCurrentTerm();
        boolean ready = division.getInfo().isLeaderReady();
        // Terms only grow: the same term on both sides means that the leadership in between was in that term.
        return ready && division.getInfo().getCurrentTerm() == before ? OptionalLong.of(before) : OptionalLong.empty();
    }

    /**
     * Closes the server and waits until it writes no more: when it is closing itself already, a second close of it
     * returns at once.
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
        long beganNs = System.nanoTime();
        while (state.get() != LifeCycle.State.CLOSED) {
            if (System.nanoTime() - beganNs > TimeUnit.MILLISECONDS.toNanos(LONGEST_CLOSE_MS)) {
                throw new IOException("the registry server of " + settings.peerId() + " is still " + state.get());
            }
            LockSupport.parkNanos(CLOSE_POLL_NS);
        }
    }

    /** Every second: keeps what a full disk would take. */
    void keepMetaFiles() {
        if (!closed) {
            metaFiles.keep();
        }
    }
}
