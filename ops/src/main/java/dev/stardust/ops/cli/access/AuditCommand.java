package dev.stardust.ops.cli.access;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.support.PointInTime;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.cli.support.TextTable;
import dev.stardust.ops.resource.Tokens;
import java.io.PrintWriter;
import java.time.Clock;
import java.time.ZoneId;
import java.util.Objects;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

@Command(
        name = "audit",
        mixinStandardHelpOptions = true,
        description = {
            "Show who did what, by token.",
            "It lists changes, consoles, downloads of state and refusals on all hosts."
        },
        footer = "stardust audit --since 24h --token ann")
public final class AuditCommand extends ResultCommand<Tokens.Audit> {
    @Option(
            names = "--since",
            paramLabel = "TIME",
            description = "Omit the records before this time, such as 10m or 2026-01-02T15:04:05Z.")
    private String since;

    @Option(names = "--until", paramLabel = "TIME", description = "Omit the records from this time on.")
    private String until;

    @Option(names = "--token", paramLabel = "NAME", description = "Show only the requests of this token.")
    private String token;

    @Option(
            names = "--tail",
            paramLabel = "N",
            defaultValue = "100",
            description = "Show the last N records, up to 10000 (default: 100).")
    private int tail;

    @Override
    protected Tokens.Audit fetch(ApiClient client) {
        Clock clock = Clock.system(ZoneId.systemDefault());
        Tokens.Audit audit = client.askWith(
                "limit=" + tail
                        + (since == null ? "" : "&sinceMs=" + PointInTime.epochMs("--since", since, clock))
                        + (until == null ? "" : "&untilMs=" + PointInTime.epochMs("--until", until, clock))
                        + (token == null ? "" : "&token=" + ApiClient.escape(token)),
                Tokens.AUDIT,
                null);
        audit.silent().forEach(host -> CliContext.current()
                .err()
                .println("warning: " + host + " did not respond, so its records are missing"));
        if (audit.more()) {
            CliContext.current().err().println("earlier records are left out: raise --tail, or add --until");
        }
        return audit;
    }

    @Override
    protected void show(PrintWriter out, Tokens.Audit audit) {
        TextTable table = new TextTable("TIME", "HOST", "TOKEN", "FROM", "RESULT", "REQUEST");
        audit.records()
                .forEach(record -> table.row(
                        record.time(),
                        record.host(),
                        Objects.requireNonNullElse(record.token(), "-"),
                        record.from(),
                        record.result(),
                        Printable.of(record.request()
                                        + (record.name() == null ? "" : " " + record.name())
                                        + (record.message() == null ? "" : ": " + record.message()))
                                .replace('\n', ' ')));
        table.print(out);
    }
}
