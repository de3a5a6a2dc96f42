package dev.stardust.ops.cli.move;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.context.Terminal;
import dev.stardust.ops.cli.support.Interruption;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Moves;
import dev.stardust.ops.resource.Vms;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.util.function.Consumer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "move",
        mixinStandardHelpOptions = true,
        description = {
            "Move a volume that no VM uses to another host.",
            "A volume that is attached to a VM moves with that VM: see 'stardust migrate'."
        },
        footer = "stardust volume move data --to node-2")
public final class VolumeMoveCommand extends ResultCommand<Vms.Migration> {
    @Parameters(paramLabel = "NAME", description = "Name of the volume.")
    private String name;

    @Option(
            names = "--to",
            paramLabel = "HOST",
            description = "Move the volume to this host (default: the host with the fewest volumes).")
    private String to;

    @Option(
            names = "--bandwidth",
            paramLabel = "RATE",
            description = "Limit the transfer rate, in MiB/s, such as 100MiB/s (default: no limit).")
    private String bandwidth;

    @Override
    protected Vms.Migration fetch(ApiClient client) {
        Moves.MoveVolume request = new Moves.MoveVolume(to, MigrateCommand.number("--bandwidth", bandwidth, "MiB/s"));
        try (MoveBars bars = new MoveBars(new PrintWriter(CliContext.current().err(), true, StandardCharsets.UTF_8))) {
            Consumer<Vms.Migration> progress = Terminal.interactive() ? bars::show : soFar -> {};
            return Interruption.noting(
                    "the move continues in the background: see 'stardust volume ls'",
                    () -> Jobs.run(client, Moves.VOLUME, request, name, progress, name));
        }
    }

    @Override
    protected void show(PrintWriter out, Vms.Migration move) {
        out.printf(
                "%s is on %s: %d ms in total, %s sent%n",
                move.vm(), move.to(), move.totalMs(), Sizes.format(move.bytes()));
    }
}
