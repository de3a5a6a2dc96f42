package dev.stardust.ops.node;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Encryption;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Nodes.Cluster;
import dev.stardust.ops.resource.Nodes.Newcomer;
import dev.stardust.ops.resource.Operation;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** The client through which a joining node talks to an existing member of the cluster. Calls block. */
interface JoinClient {
    /** Returns the cluster's status. */
    Cluster cluster();

    /** Returns the generation of the cluster state. */
    long generation();

    /** Asks the member to add the joining node. */
    void admit(Newcomer newcomer);

    /** Runs an operation on the member. */
    <Q, A> A ask(Operation<Q, A> operation, Q body);

    /** Returns whether the member encrypts its data. */
    default boolean isEncrypted() {
        return !ask(Encryption.HOST, null).state().equals(Encryption.OFF);
    }

    /** Returns a client for a member that is reached over HTTP. */
    static JoinClient at(ApiClient api) {
        return new JoinClient() {
            @Override
            public Cluster cluster() {
                return relayingErrors(() -> api.ask(Nodes.CLUSTER, null));
            }

            @Override
            public long generation() {
                return relayingErrors(() -> api.ask(Clusters.STANDING, null)).generation();
            }

            @Override
            public void admit(Newcomer newcomer) {
                ask(Nodes.ADMIT, newcomer);
            }

            @Override
            public <Q, A> A ask(Operation<Q, A> operation, Q body) {
                return relayingErrors(() -> api.ask(operation, body));
            }
        };
    }

    /** Runs a request, and rethrows the member's error with the same error code. */
    static <T> T relayingErrors(Supplier<T> answer) {
        try {
            return answer.get();
        } catch (CliException e) {
            ErrorCode code = Stream.of(ErrorCode.values())
                    .filter(known -> known.exitCode() == e.exitCode())
                    .findFirst()
                    .orElse(ErrorCode.INTERNAL);
            if (e.detail().kind() == ErrorDetail.Kind.TOKEN_REJECTED) {
                throw new ClusterException(
                        code,
                        "cannot join: the cluster has a different API token than this node. Run 'stardust cluster"
                                + " token' on a member and pass its output with --token. For a cluster without TLS, copy a"
                                + " member's token file to this node and restart the node");
            }
            // The client's advice to change --node does not apply to the member's address.
            String message =
                    switch (e.detail().kind()) {
                        case NO_LISTENER, UNKNOWN_HOST ->
                            e.getMessage().substring(0, e.getMessage().lastIndexOf(": ") + 2)
                                    + "MEMBER must be the host:port of a member's API, such as 10.0.0.1:7700";
                        default -> e.getMessage();
                    };
            throw ClusterException.detailed(code, message, e.detail());
        }
    }

    /** Returns a client for a member in this process. */
    static JoinClient of(NodeService member) {
        return new JoinClient() {
            @Override
            public long generation() {
                return member.generation();
            }

            @Override
            public Cluster cluster() {
                return member.routes()
                        .ask(Nodes.CLUSTER, Call.of(null, Map.of()))
                        .toCompletableFuture()
                        .join();
            }

            @Override
            public void admit(Newcomer newcomer) {
                ask(Nodes.ADMIT, newcomer);
            }

            @Override
            public <Q, A> A ask(Operation<Q, A> operation, Q body) {
                return member.routes()
                        .ask(operation, Call.of(body, Map.of()))
                        .toCompletableFuture()
                        .join();
            }
        };
    }
}
