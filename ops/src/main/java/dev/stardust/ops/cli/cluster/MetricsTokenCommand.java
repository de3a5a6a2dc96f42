package dev.stardust.ops.cli.cluster;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Clusters;
import java.io.PrintWriter;
import picocli.CommandLine.Command;

/** {@code stardust cluster metrics-token}. */
@Command(
        name = "metrics-token",
        mixinStandardHelpOptions = true,
        description = {
            "Print the token with which Prometheus reads /metrics.",
            "The token is valid on all nodes of the cluster, and grants no other access."
        },
        footer = "stardust cluster metrics-token")
final class MetricsTokenCommand extends ResultCommand<Clusters.Token> {
    @Override
    protected Clusters.Token fetch(ApiClient client) {
        return client.ask(Clusters.METRICS_TOKEN, null);
    }

    @Override
    protected void show(PrintWriter out, Clusters.Token token) {
        out.println(token.token());
    }
}
