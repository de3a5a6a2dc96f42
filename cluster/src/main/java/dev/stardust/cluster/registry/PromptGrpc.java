package dev.stardust.cluster.registry;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcFactory;
import org.apache.ratis.grpc.server.GrpcLogAppender;
import org.apache.ratis.grpc.server.GrpcServices;
import org.apache.ratis.rpc.RpcFactory;
import org.apache.ratis.rpc.RpcType;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.leader.FollowerInfo;
import org.apache.ratis.server.leader.LeaderState;
import org.apache.ratis.server.leader.LogAppender;

/**
 * Ratis's gRPC, with reads that do not wait for the next regular heartbeat. For a read Ratis asks for a heartbeat and only then notes
 * which answers will count (ReadIndexHeartbeats): one that is sent in between does not, which costs half a second. So more are asked for.
 * Public only because Ratis makes it by its name.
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
                return new Appender(server, state, follower);
            }
        };
    }

    private static final class Appender extends GrpcLogAppender {
        Appender(RaftServer.Division server, LeaderState state, FollowerInfo follower) {
            super(server, state, follower);
        }

        @Override
        public void triggerHeartbeat() {
            super.triggerHeartbeat();
            for (int ms : AGAIN_MS) {
                CompletableFuture.delayedExecutor(ms, TimeUnit.MILLISECONDS, Runnable::run)
                        .execute(super::triggerHeartbeat);
            }
        }
    }
}
