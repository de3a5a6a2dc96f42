package dev.stardust.ops.cli.cluster;

import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Usage;
import java.io.PrintWriter;
import java.util.Locale;
import picocli.CommandLine.Command;

/** Implements {@code stardust df}. */
@Command(
        name = "df",
        mixinStandardHelpOptions = true,
        description = {
            "Show disk usage and the deduplication ratio.",
            "The logical size is the space that all objects would take as separate sparse files. The stored size is"
                    + " the space that they take on the hosts, including replicas and uncollected garbage."
        },
        footer = "stardust df")
public final class DfCommand extends ResultCommand<Usage.DiskSpace> {
    @Override
    protected Usage.DiskSpace fetch(ApiClient client) {
        return client.ask(Usage.GET, null);
    }

    @Override
    protected void show(PrintWriter out, Usage.DiskSpace space) {
        TextTable types = new TextTable("TYPE", "COUNT", "LOGICAL");
        space.types()
                .forEach(type ->
                        types.row(type.type(), Integer.toString(type.count()), Sizes.format(type.logicalBytes())));
        types.print(out);
        out.println();
        TextTable hosts = new TextTable("HOST", "CHUNKS", "WRITABLE", "LAYERS", "STORED");
        space.hosts()
                .forEach(host -> hosts.row(
                        host.host(),
                        Sizes.format(host.chunkBytes()),
                        Sizes.format(host.writableBytes()),
                        Sizes.format(host.layerBytes()),
                        Sizes.format(host.chunkBytes() + host.writableBytes() + host.layerBytes())));
        hosts.print(out);
        out.println();
        out.println("logical " + Sizes.format(space.logicalBytes()) + ", stored " + Sizes.format(space.storedBytes())
                + ", ratio " + (space.storedBytes() == 0 ? "-" : String.format(Locale.ROOT, "%.1f", space.ratio())));
        space.warnings().forEach(warning -> out.println("warning: " + warning));
    }
}
