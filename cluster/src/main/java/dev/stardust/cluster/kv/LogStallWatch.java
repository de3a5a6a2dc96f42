package dev.stardust.cluster.kv;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.ratis.proto.RaftProtos.ServerRpcProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes this peer give up the Raft leadership when its disk stalls, as {@link LogStallCore} decides. It does no file
 * I/O itself.
 */
final class LogStallWatch {
    static final long TICK_MS = 250;

    private static final Logger LOG = LoggerFactory.getLogger(LogStallWatch.class);

    private final RaftServerSupervisor host;
    private final long electionMs;
    private final LogStallCore core;
    private final ClientId clientId = ClientId.randomId();

    LogStallWatch(RaftServerSupervisor host, long electionMs) {
        this.host = host;
        this.electionMs = electionMs;
        // As long as the followers would wait for a silent leader.
        core = new LogStallCore(2 * electionMs);
    }

    void tick() {
        try {
            core.tick(System.nanoTime(), host.division().flatMap(this::log)).ifPresent(this::giveUp);
        } catch (RuntimeException e) {
            LOG.debug("cannot inspect the Raft log right now", e); // An exception would cancel all later ticks.
        }
    }

    private Optional<LogStallCore.Log> log(RaftServer.Division division) {
        DivisionInfo info = division.getInfo();
        long[] matched = info.getFollowerMatchIndices();
        if (matched == null) {
            return Optional.empty();
        }
        // In the same order as the match indices, unless the membership changes in between.
        List<ServerRpcProto> followers = info.getRoleInfoProto().getLeaderInfo().getFollowerInfoList();
        RaftMembers.Membership members = RaftMembers.Membership.of(division.getRaftConf());
        Map<String, Long> others = new HashMap<>();
        for (int i = 0; i < Math.min(matched.length, followers.size()); i++) {
            String id = followers.get(i).getId().getId().toStringUtf8();
            if (members.votes(id)) {
                others.put(id, matched[i]);
            }
        }
        return Optional.of(new LogStallCore.Log(
                info.getCurrentTerm(), division.getRaftLog().getFlushIndex(), others));
    }

    private void giveUp(LogStallCore.Effect effect) {
        RaftPeerId heir = effect instanceof LogStallCore.Effect.HandOver to ? RaftPeerId.valueOf(to.voter()) : null;
        try {
            var unused = host.server()
                    .transferLeadershipAsync(new TransferLeadershipRequest(
                            clientId, host.selfId(), host.groupId(), CallId.getAndIncrement(), heir, electionMs));
            LOG.warn(
                    "this host's disk has stalled on the cluster state log: transferring the leadership to {}",
                    heir == null ? "another voter" : heir);
        } catch (IOException e) {
            LOG.warn(
                    "this host's disk has stalled on the cluster state log, and the leadership cannot be"
                            + " transferred",
                    e);
        }
    }
}
