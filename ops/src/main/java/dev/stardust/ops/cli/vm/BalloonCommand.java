package dev.stardust.ops.cli.vm;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Vms;
import dev.stardust.ops.resource.Vms.Ballooned;
import java.io.PrintWriter;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(
        name = "balloon",
        mixinStandardHelpOptions = true,
        description = {
            "Reclaim memory from a running VM through its balloon device.",
            "The guest decides how much it releases; 'stardust inspect' shows the amount."
        },
        footer = "stardust balloon web 64MiB")
public final class BalloonCommand extends ResultCommand<Ballooned> {
    @Parameters(index = "0", paramLabel = "VM", description = "Name of the VM.")
    private String vm;

    @Parameters(
            index = "1",
            paramLabel = "SIZE",
            description = "Total amount of memory to reclaim from the guest, such as 64MiB. 0MiB gives all of it back"
                    + " to the guest.")
    private String size;

    @Override
    protected Ballooned fetch(ApiClient client) {
        return client.ask(Vms.BALLOON, new Vms.Balloon(size), vm);
    }

    @Override
    protected void show(PrintWriter out, Ballooned answer) {
        out.printf("asked %s to release %d MiB of memory%n", vm, answer.targetMib());
    }
}
