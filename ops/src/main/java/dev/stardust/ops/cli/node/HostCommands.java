package dev.stardust.ops.cli.node;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes;
import java.io.PrintWriter;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The {@code stardust node} subcommands that end a drain or remove a host. */
final class HostCommands {
    private HostCommands() {}

    @Command(
            name = "ready",
            mixinStandardHelpOptions = true,
            description = "End a drain, so that the host accepts VMs again.",
            footer = "stardust node ready node-2")
    static final class Ready extends ResultCommand<Named> {
        @Parameters(paramLabel = "HOST", description = "Name of the host.")
        private String host;

        @Override
        protected Named fetch(ApiClient client) {
            return client.ask(Nodes.READY, null, host);
        }

        @Override
        protected void show(PrintWriter out, Named answer) {
            out.println(answer.name());
        }
    }

    @Command(
            name = "leave",
            mixinStandardHelpOptions = true,
            description = {
                "Remove a running node from the cluster.",
                "The node that leaves is the one you connect to (see --node). Its chunks and its Raft vote"
                        + " move to other nodes first, and then it exits."
            },
            footer = "stardust node leave --node 10.0.0.2:7700")
    static final class Leave extends ResultCommand<Named> {
        @Parameters(arity = "0..1", hidden = true)
        private String host;

        @Override
        protected Named fetch(ApiClient client) {
            if (host != null) {
                throw new CliException(
                        CliException.USAGE,
                        "'node leave' takes no host name: choose the node with --node HOST:PORT, using its address"
                                + " from 'stardust node ls'");
            }
            return Jobs.run(client, Nodes.LEAVE, null, "chunks", state -> {});
        }

        @Override
        protected void show(PrintWriter out, Named answer) {
            out.println(answer.name()
                    + " has left the cluster; you can delete its data directory once its node has exited");
        }
    }

    @Command(
            name = "rm",
            mixinStandardHelpOptions = true,
            description = "Remove a permanently lost host from the cluster.",
            footer = "stardust node rm node-2")
    static final class Remove extends ResultCommand<Nodes.Removed> {
        @Parameters(paramLabel = "HOST", description = "Name of the host.")
        private String host;

        @Option(
                names = {"-f", "--force"},
                description = "Remove the host even if VMs, volumes or chunks exist only there. They are lost.")
        private boolean force;

        @Override
        protected Nodes.Removed fetch(ApiClient client) {
            return client.askWith("force=" + force, Nodes.REMOVE, null, host);
        }

        @Override
        protected void show(PrintWriter out, Nodes.Removed answer) {
            out.println(answer.name());
            answer.vms().forEach(vm -> out.println("lost: VM " + vm));
            answer.volumes().forEach(volume -> out.println("lost: volume " + volume));
        }
    }
}
