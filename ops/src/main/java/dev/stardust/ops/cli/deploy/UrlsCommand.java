package dev.stardust.ops.cli.deploy;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.resource.Deployments;
import dev.stardust.ops.resource.Deployments.Route;
import java.io.PrintWriter;
import java.util.List;
import picocli.CommandLine.Command;

@Command(
        name = "urls",
        mixinStandardHelpOptions = true,
        description = {
            "List the URLs of a deployment.",
            "The URLs of a private clone include its key. Scripts can also send the key in the header `Stardust-Key`."
        },
        footer = "stardust deployment urls shop-pr-42")
final class UrlsCommand extends DeploymentCommand.SingleDeploymentCommand<List<Route>> {
    @Override
    protected List<Route> fetch(ApiClient client) {
        return List.of(client.ask(Deployments.URLS, null, name));
    }

    @Override
    protected void show(PrintWriter out, List<Route> routes) {
        RouteTable.of(routes).print(out);
    }
}
