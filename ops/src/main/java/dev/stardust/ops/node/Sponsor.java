package dev.stardust.ops.node;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Call;
import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.cli.CliException;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Nodes.Cluster;
import dev.stardust.ops.resource.Nodes.Newcomer;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** A member of a cluster as a node that wants to join needs it; blocks. */
interface Sponsor {
    /** What the member says of its cluster. */
    Cluster cluster();

    /** That of its registry. */
    long generation();

    /** Has the newcomer taken in. */
    void admit(Newcomer newcomer);

    /** The member behind an API. */
    static Sponsor at(ApiClient api) {
        return new Sponsor() {
            @Override
            public Cluster cluster() {
                return told(() -> api.ask(Nodes.CLUSTER, null));
            }

            @Override
            public long generation() {
                try {
                    return told(() -> api.ask(Clusters.STANDING, null)).generation();
                } catch (ClusterException e) {
                    if (e.code() == ErrorCode.NOT_FOUND) {
                        return 0; // An older version recovers nothing.
                    }
                    throw e;
                }
            }

            @Override
            public void admit(Newcomer newcomer) {
                told(() -> api.ask(Nodes.ADMIT, newcomer));
            }
        };
    }

    /** What the member refuses is refused for the same reason here. */
    static <T> T told(Supplier<T> answer) {
        try {
            return answer.get();
        } catch (CliException e) {
            ErrorCode code = Stream.of(ErrorCode.values())
                    .filter(known -> known.exitCode() == e.exitCode())
                    .findFirst()
                    .orElse(ErrorCode.INTERNAL);
            throw new ClusterException(
                    code,
                    e.getMessage().contains("API token")
                            ? "the cluster has another API token than the node that is to join: give --token what 'stardust cluster token' prints"
                                    + " on a member; for a cluster without TLS copy a member's token file to this node, and start it again"
                            : e.getMessage()
                                    .replaceFirst(
                                            "(check|start one with .*) --node$",
                                            "MEMBER is host:port of a member's API, like 10.0.0.1:7700"));
        }
    }

    /** A member in this process. */
    static Sponsor of(NodeService member) {
        return new Sponsor() {
            @Override
            public long generation() {
                return member.member().identity().generation();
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
                member.routes()
                        .ask(Nodes.ADMIT, Call.of(newcomer, Map.of()))
                        .toCompletableFuture()
                        .join();
            }
        };
    }
}
