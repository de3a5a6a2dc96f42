package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Nodes;
import java.io.PrintWriter;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** What {@code stardust node} does to hosts. */
final class HostCommands {
    private HostCommands() {}

    @Command(name = "ready", mixinStandardHelpOptions = true, description = "Ends a drain: the host gets VMs again.")
    static final class Ready extends AskCommand<Named> {
        @Parameters(paramLabel = "HOST")
        private String host;

        @Override
        Named ask(ApiClient client) {
            return client.ask(Nodes.READY, null, host);
        }

        @Override
        void show(PrintWriter out, Named answer) {
            out.println(answer.name());
        }
    }

    @Command(
            name = "leave",
            mixinStandardHelpOptions = true,
            description = "Has the node talked to hand over its chunks and its vote, and end for good.")
    static final class Leave extends AskCommand<Named> {
        @Parameters(arity = "0..1", hidden = true)
        private String host;

        @Override
        Named ask(ApiClient client) {
            if (host != null) {
                throw new CliException(
                        CliException.USAGE,
                        "the node that is talked to leaves: name it by --node, with its address of 'stardust node ls'");
            }
            return Jobs.run(client, Nodes.LEAVE, null, "chunks", state -> {});
        }

        @Override
        void show(PrintWriter out, Named answer) {
            out.println(answer.name() + " has left; its data folder can be deleted once its node has ended");
        }
    }

    @Command(name = "rm", mixinStandardHelpOptions = true, description = "Remove a permanently lost host.")
    static final class Remove extends AskCommand<Nodes.Removed> {
        @Parameters(paramLabel = "HOST")
        private String host;

        @Option(
                names = {"-f", "--force"},
                description = "give up what only it has: VMs, volumes, chunks")
        private boolean force;

        @Override
        Nodes.Removed ask(ApiClient client) {
            return client.askWith("force=" + force, Nodes.REMOVE, null, host);
        }

        @Override
        void show(PrintWriter out, Nodes.Removed answer) {
            out.println(answer.name());
            answer.vms().forEach(vm -> out.println("lost: VM " + vm));
            answer.volumes().forEach(volume -> out.println("lost: volume " + volume));
        }
    }
}
