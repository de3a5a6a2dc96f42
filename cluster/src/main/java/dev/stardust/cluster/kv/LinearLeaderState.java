package dev.stardust.cluster.kv;

import java.util.List;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.leader.FollowerInfo;
import org.apache.ratis.server.leader.LeaderState;
import org.apache.ratis.server.leader.LogAppender;
import org.apache.ratis.server.protocol.TermIndex;

/**
 * Keeps Ratis's leader from spreading each peer's commit index to all other peers, which costs the square of their
 * number. Ratis needs these indexes only for its watch requests and to purge no further than the slowest peer. The
 * cluster state uses neither; see {@link RatisConfig}. Ratis still collects the indexes for each message, and lists all
 * peers in each response to a client.
 */
record LinearLeaderState(LeaderState leader) implements LeaderState {
    /** Ratis lists the id, the address and the commit index of every peer in every message. */
    @Override
    public AppendEntriesRequestProto newAppendEntriesRequestProto(
            FollowerInfo follower, List<LogEntryProto> entries, TermIndex previous, long callId) {
        return leader.newAppendEntriesRequestProto(follower, entries, previous, callId).toBuilder()
                .clearCommitInfos()
                .build();
    }

    /** Ratis wakes the threads of all peers here. It wakes them anyway when the leader's own commit index changes. */
    @Override
    public void onFollowerCommitIndex(FollowerInfo follower, long commitIndex) {
        follower.updateCommitIndex(commitIndex);
    }

    @Override
    public void restart(LogAppender appender) {
        leader.restart(appender);
    }

    @Override
    public void checkHealth(FollowerInfo follower) {
        leader.checkHealth(follower);
    }

    @Override
    public boolean onFollowerTerm(FollowerInfo follower, long followerTerm) {
        return leader.onFollowerTerm(follower, followerTerm);
    }

    @Override
    public void onFollowerSuccessAppendEntries(FollowerInfo follower) {
        leader.onFollowerSuccessAppendEntries(follower);
    }

    @Override
    public boolean isFollowerBootstrapping(FollowerInfo follower) {
        return leader.isFollowerBootstrapping(follower);
    }

    @Override
    public void onAppendEntriesReply(LogAppender appender, AppendEntriesReplyProto reply) {
        leader.onAppendEntriesReply(appender, reply);
    }
}
