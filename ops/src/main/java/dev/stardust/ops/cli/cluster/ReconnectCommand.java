package dev.stardust.ops.cli.cluster;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes;
import java.io.PrintWriter;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** {@code stardust cluster reconnect}. */
@Command(
        name = "reconnect",
        mixinStandardHelpOptions = true,
        description = {
            "Give this node the new addresses of other hosts.",
            "Run it on one host after the addresses of all hosts have changed. It needs no majority, and keeps all data.",
            "Pass the node's own address to confirm that no other copy of its data directory will run."
        },
        footer = "stardust cluster reconnect 10.1.0.2:7700 10.1.0.3:7700")
final class ReconnectCommand extends ResultCommand<List<Named>> {
    @Parameters(paramLabel = "HOST:PORT", arity = "1..*", description = "New API address of another host.")
    private List<String> addresses;

    @Override
    protected List<Named> fetch(ApiClient client) {
        return addresses.stream()
                .map(address -> client.ask(Clusters.RECONNECT, new Nodes.Join(address)))
                .toList();
    }

    @Override
    protected void show(PrintWriter out, List<Named> hosts) {
        for (int i = 0; i < hosts.size(); i++) {
            out.println(hosts.get(i).name() + " responds at " + addresses.get(i));
        }
    }
}
