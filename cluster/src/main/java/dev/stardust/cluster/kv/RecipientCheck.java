package dev.stardust.cluster.kv;

import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteReplyProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.ProtoUtils;

/**
 * Rejects Raft requests that are addressed to another peer. Ratis checks only the group, so a new node at the address of a dead peer would
 * acknowledge entries for both, and count twice towards a majority. Also keeps Ratis from shutting down listeners.
 */
final class RecipientCheck implements InvocationHandler {
    private final RaftServer server;

    private RecipientCheck(RaftServer server) {
        this.server = server;
    }

    /** Returns a wrapper of the server that checks incoming requests. */
    static RaftServer around(RaftServer server) {
        return (RaftServer) Proxy.newProxyInstance(
                RaftServer.class.getClassLoader(), new Class<?>[] {RaftServer.class}, new RecipientCheck(server));
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
        Object request = arguments == null ? null : arguments[0];
        if (request instanceof AppendEntriesRequestProto append) {
            check(append.getServerRequest());
        } else if (request instanceof InstallSnapshotRequestProto install) {
            check(install.getServerRequest());
        } else if (request instanceof RequestVoteRequestProto vote) {
            check(vote.getServerRequest());
        }
        try {
            Object result = method.invoke(server, arguments);
            return result instanceof RequestVoteReplyProto reply ? withoutShutdownOfListener(reply) : result;
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }

    /**
     * A voter that became a listener while it was down still stands for election. Ratis takes it for a removed peer and shuts it down,
     * often before the log with its new role has reached it.
     */
    private RequestVoteReplyProto withoutShutdownOfListener(RequestVoteReplyProto reply) throws IOException {
        if (!reply.getShouldShutdown()) {
            return reply;
        }
        RaftServer.Division division = server.getDivision(
                ProtoUtils.toRaftGroupId(reply.getServerReply().getRaftGroupId()));
        boolean member = RaftMembers.Membership.of(division.getRaftConf())
                .has(reply.getServerReply().getRequestorId().toStringUtf8());
        return reply.toBuilder().setShouldShutdown(!member).build();
    }

    private void check(RaftRpcRequestProto request) throws IOException {
        if (!request.getReplyId().equals(server.getId().toByteString())) {
            throw new IOException("a request for peer " + request.getReplyId().toStringUtf8() + " reached peer "
                    + server.getId() + ", which has its address now: remove the old host with 'stardust node rm'");
        }
    }
}
