package dev.stardust.ops.cli.snapshot;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Snapshots.Restored;
import java.io.PrintWriter;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "reset",
        mixinStandardHelpOptions = true,
        description = {
            "Reset a VM to the state in which it was created.",
            "A snapshot of the current state is taken first, unless --forget is given."
        },
        footer = "stardust reset web")
public final class ResetCommand extends ResultCommand<Restored> {
    @Parameters(paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Option(names = "--forget", description = "Do not take a snapshot of the current state first.")
    private boolean forget;

    @Override
    protected Restored fetch(ApiClient client) {
        return Jobs.run(client, Snapshots.RESET, new Snapshots.Reset(forget), vm, state -> {}, vm);
    }

    @Override
    protected void show(PrintWriter out, Restored done) {
        out.println(done.vm() + " was reset to its initial state" + SnapshotCommand.kept(done));
    }
}
