package dev.stardust.cluster.kv;

import java.io.IOException;
import java.io.UncheckedIOException;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.rpc.CallId;

/** Lets a test choose the Raft leader. */
public final class Leadership {
    private static final long TIMEOUT_MS = 5_000;

    private Leadership() {}

    /** Asks the leader to hand over to a voter. The attempt may fail, so the caller checks the result. */
    public static void transfer(RaftKvStore leader, String peerId) {
        RaftServerSupervisor host = leader.host();
        try {
            host.server()
                    .transferLeadership(new TransferLeadershipRequest(
                            ClientId.randomId(),
                            host.selfId(),
                            host.groupId(),
                            CallId.getAndIncrement(),
                            RaftPeerId.valueOf(peerId),
                            TIMEOUT_MS));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
