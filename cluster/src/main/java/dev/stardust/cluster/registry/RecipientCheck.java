package dev.stardust.cluster.registry;

import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.server.RaftServer;

/**
 * Rejects Raft requests that are addressed to another peer. Ratis checks only the group, so a new node at the address of a dead peer would
 * acknowledge entries for both, and count twice towards a majority.
 */
final class RecipientCheck implements InvocationHandler {
    private final RaftServer server;

    private RecipientCheck(RaftServer server) {
        this.server = server;
    }

    /** Returns the server as the network is to see it. */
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
            return method.invoke(server, arguments);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }

    private void check(RaftRpcRequestProto request) throws IOException {
        if (!request.getReplyId().equals(server.getId().toByteString())) {
            throw new IOException("a request for peer " + request.getReplyId().toStringUtf8() + " reached peer "
                    + server.getId() + ", which has its address now: remove the old host with 'stardust node rm'");
        }
    }
}
