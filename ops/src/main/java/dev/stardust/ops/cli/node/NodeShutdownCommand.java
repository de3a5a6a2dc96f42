package dev.stardust.ops.cli.node;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.DataDirectory;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.setup.BackgroundNode;
import dev.stardust.ops.setup.SystemService;
import dev.stardust.ops.setup.launch.NodeAddressFile;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(
        name = "shutdown",
        mixinStandardHelpOptions = true,
        description = {
            "Prepare this host for a reboot or power-off.",
            "Moves the running VMs to other hosts if there is time and capacity, and shuts down the others. They start again with"
                    + " the node, or after 'stardust node ready'. The system service runs this command by itself."
                    + " The current context is ignored."
        },
        footer = "stardust node shutdown")
final class NodeShutdownCommand extends ResultCommand<Nodes.Shutdown> {
    @Option(
            names = "--timeout",
            paramLabel = "TIME",
            defaultValue = "4m",
            description = "Kill the VMs that still run after this time, such as 90s or 10m (default: 4m).")
    private String timeout;

    @Option(names = "--if-system-stops", description = "Do nothing unless systemd is shutting the system down.")
    private boolean ifSystemStops;

    private boolean skipped;

    @Override
    protected Nodes.Shutdown fetchLocally() throws IOException {
        skipped = ifSystemStops && !SystemService.isSystemStopping();
        return skipped ? new Nodes.Shutdown(List.of(), List.of(), List.of(), List.of()) : null;
    }

    /** Ignores the context, which may select another host. The service's variables configure its node, not a client. */
    @Override
    protected ApiClient connect(NodeOptions options) throws IOException {
        boolean named = options.hasOptions() || (!ifSystemStops && NodeOptions.isSetByVariables());
        if (named || !HostSystem.IS_LINUX) {
            return options.client();
        }
        // The settings may have been edited since the node started.
        Path data = DataDirectory.defaultPath();
        return new NodeOptions(NodeAddressFile.read(data), tokenFileOf(data)).client();
    }

    private static Path tokenFileOf(Path data) throws IOException {
        try {
            return new BackgroundNode(data).config().tokenFile();
        } catch (IllegalArgumentException e) {
            return DataLayout.token(data);
        }
    }

    @Override
    protected Nodes.Shutdown fetch(ApiClient client) {
        return Jobs.result(client, Nodes.SHUTDOWN, null, "seconds=" + Units.seconds("--timeout", timeout));
    }

    @Override
    protected void show(PrintWriter out, Nodes.Shutdown result) {
        list(out, "moved", result.moved());
        list(out, "shut down", result.stopped());
        list(out, "killed after the timeout", result.killed());
        list(out, "will fail over", result.failingOver());
        out.println(skipped ? "the system is not shutting down, so the VMs keep running" : "no VM runs on this host");
    }

    private static void list(PrintWriter out, String what, List<String> vms) {
        if (!vms.isEmpty()) {
            out.println(what + ": " + String.join(", ", vms));
        }
    }
}
