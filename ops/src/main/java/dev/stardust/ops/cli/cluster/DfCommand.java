package dev.stardust.ops.cli.cluster;

import dev.stardust.ops.cli.ApiClient;
import dev.stardust.ops.cli.Units;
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
                        types.row(type.type(), Integer.toString(type.count()), Units.bytes(type.logicalBytes())));
        types.print(out);
        out.println();
        TextTable hosts = new TextTable("HOST", "CHUNKS", "WRITABLE", "LAYERS", "STORED");
        space.hosts()
                .forEach(host -> hosts.row(
                        host.host(),
                        Units.bytes(host.chunkBytes()),
                        Units.bytes(host.writableBytes()),
                        Units.bytes(host.layerBytes()),
                        Units.bytes(host.chunkBytes() + host.writableBytes() + host.layerBytes())));
        hosts.print(out);
        out.println();
        out.println("logical " + Units.bytes(space.logicalBytes()) + ", stored " + Units.bytes(space.storedBytes())
                + ", ratio " + (space.storedBytes() == 0 ? "-" : String.format(Locale.ROOT, "%.1f", space.ratio())));
        space.warnings().forEach(warning -> out.println("warning: " + warning));
    }
}
