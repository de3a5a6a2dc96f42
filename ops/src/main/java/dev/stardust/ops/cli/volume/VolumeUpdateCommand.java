package dev.stardust.ops.cli.volume;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Volumes;
import java.io.PrintWriter;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "update",
        mixinStandardHelpOptions = true,
        description = {
            "Make a cluster volume replicated or local.",
            "Copies are created in the background. If a running VM writes to the volume, they are created when it stops or"
                    + " restarts. 'stardust volume ls' shows their state."
        },
        footer = {"stardust volume update data --durability replicated", "stardust volume update data --min-copies 1"})
final class VolumeUpdateCommand extends ResultCommand<Volumes.Volume> {
    @Parameters(paramLabel = "VOLUME", description = "Name of the volume.")
    private String volume;

    @Option(
            names = "--durability",
            paramLabel = "local|replicated",
            description = "Keep flushed writes on one host, or also on others (default: unchanged).")
    private String durability;

    @Option(
            names = "--min-copies",
            paramLabel = "1|2",
            description =
                    "Block flushes while fewer hosts have the volume in sync (default: unchanged; a new volume has 2).")
    private Integer minCopies;

    @Override
    protected Volumes.Volume fetch(ApiClient client) {
        return Jobs.run(client, Volumes.UPDATE, new Volumes.Update(durability, minCopies), volume, state -> {}, volume);
    }

    @Override
    protected void show(PrintWriter out, Volumes.Volume updated) {
        out.println(updated.name() + " is " + updated.durability() + ": "
                + updated.copies().reason());
    }
}
