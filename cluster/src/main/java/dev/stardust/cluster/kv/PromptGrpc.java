package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Background;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcFactory;
import org.apache.ratis.grpc.server.GrpcLogAppender;
import org.apache.ratis.grpc.server.GrpcServices;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.rpc.RpcFactory;
import org.apache.ratis.rpc.RpcType;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.leader.FollowerInfo;
import org.apache.ratis.server.leader.LeaderState;
import org.apache.ratis.server.leader.LogAppender;
import org.apache.ratis.util.LifeCycle;

/**
 * A Ratis gRPC transport whose reads do not wait for the next regular heartbeat. For a read, Ratis triggers a heartbeat
 * before it registers for the responses (ReadIndexHeartbeats). It can therefore miss that heartbeat, which costs half a
 * second, so this transport triggers extra ones.
 *
 * <p>Its log appender also works around Ratis bugs after failed joins and after a peer's restart. The class is public
 * only because Ratis instantiates it by name.
 */
public final class PromptGrpc implements RpcType {
    private static final int[] AGAIN_MS = {3, 30};

    @Override
    public String name() {
        return getClass().getName();
    }

    @Override
    public RpcFactory newFactory(Parameters parameters) {
        return new GrpcFactory(parameters) {
            @Override
            public GrpcServices newRaftServerRpc(RaftServer server) {
                return super.newRaftServerRpc(RecipientCheck.around(server));
            }

            @Override
            public LogAppender newLogAppender(RaftServer.Division server, LeaderState state, FollowerInfo follower) {
                return new Appender(server, new LinearLeaderState(state), follower);
            }
        };
    }

    private static final class Appender extends GrpcLogAppender {
        /** Long enough for Ratis to replace the appender itself, where it does so. */
        private static final long RESTART_MS = 200;

        /** A silent listener makes every join fail while it has an appender: this lets the join's next attempt finish first. */
        private static final long RESTART_SILENT_MS = 15_000;

        private final AtomicBoolean stopped = new AtomicBoolean();

        Appender(RaftServer.Division server, LeaderState state, FollowerInfo follower) {
            super(server, state, follower);
        }

        /**
         * Called once per round of the appender. Ratis gives up on a silent joining peer only after a whole election
         * timeout without writes, and until then refuses every other membership change. So the leader is asked to check
         * the peer's progress.
         */
        @Override
        public long getWaitTimeMs() {
            if (!hasRole(RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER)) {
                getLeaderState().onFollowerSuccessAppendEntries(getFollower());
            }
            return super.getWaitTimeMs();
        }

        /**
         * A peer that joined as a listener counts as joining until the leader changes. When another join fails, Ratis stops the appenders
         * of all joining peers, and that listener would get no more entries. So the appender of a member is started again.
         */
        @Override
        public CompletableFuture<LifeCycle.State> stopAsync() {
            if (!stopped.getAndSet(true)) {
                boolean answers = getFollower().getLastRpcResponseTime().elapsedTimeMs()
                        < getServer().properties().maxRpcTimeoutMs();
                Background.shared()
                        .after("raft-appender", answers ? RESTART_MS : RESTART_SILENT_MS, this::restartIfMissing);
            }
            return super.stopAsync();
        }

        /**
         * A peer that was killed can lack an entry that the leader counts as matched. Ratis resends it only if the peer
         * rejects the next batch before it rejects a heartbeat, which a large batch may never achieve. So the peer's index
         * is used whenever the log still has the entry before it.
         */
        @Override
        protected long getNextIndexForInconsistency(long requestFirstIndex, long replyNextIndex) {
            long next = super.getNextIndexForInconsistency(requestFirstIndex, replyNextIndex);
            return replyNextIndex > getRaftLog().getStartIndex() && replyNextIndex > 0
                    ? Math.min(next, replyNextIndex)
                    : next;
        }

        private void restartIfMissing() {
            DivisionInfo info = getServer().getInfo();
            if (info.isAlive()
                    && info.isLeader()
                    && isMember()
                    && info.getRoleInfoProto().getLeaderInfo().getFollowerInfoList().stream()
                            .noneMatch(other ->
                                    other.getId().getId().equals(getFollowerId().toByteString()))) {
                getLeaderState().restart(this);
            }
        }

        private boolean isMember() {
            return RaftMembers.Membership.of(getServer().getRaftConf())
                    .has(getFollowerId().toString());
        }

        /** Unlike {@link #isMember}, this takes constant time, and counts both configurations during a change. */
        private boolean hasRole(RaftPeerRole... roles) {
            return getServer().getRaftConf().getPeer(getFollowerId(), roles) != null;
        }

        /** A read needs only the voters. Listeners learn of a commit from the metadata entry that follows it. */
        @Override
        public void triggerHeartbeat() {
            if (!hasRole(RaftPeerRole.FOLLOWER)) {
                return;
            }
            super.triggerHeartbeat();
            for (int ms : AGAIN_MS) {
                Background.shared().after("raft-appender", ms, super::triggerHeartbeat);
            }
        }
    }
}
