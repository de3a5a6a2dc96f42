package dev.stardust.ops.cli.cluster;

import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.context.Units;
import dev.stardust.ops.cli.support.Printable;
import dev.stardust.ops.cli.support.ResultCommand;
import dev.stardust.ops.resource.Buckets;
import java.io.PrintWriter;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The {@code stardust cluster backups schedule} command. */
@Command(
        name = "schedule",
        mixinStandardHelpOptions = true,
        description = {
            "Show or set the schedule of backups to a bucket.",
            "The first backup starts at once. After each backup, the scheduled backups that have expired are removed."
                    + " Backups from 'stardust cluster backup' are never removed."
        },
        footer = {
            "stardust cluster backups schedule s3://acme/prod --every 6h --keep-daily 14",
            "stardust cluster backups schedule"
        })
final class BackupScheduleCommand extends ResultCommand<Buckets.Schedule> {
    @Parameters(paramLabel = "URL", arity = "0..1", description = BucketCommands.URL_HELP)
    private String url;

    @Option(
            names = "--every",
            paramLabel = "TIME",
            description = "Set the interval, such as 30m, 6h or 1d (default: 1d).")
    private String every;

    @Option(names = "--keep-last", paramLabel = "N", description = "Keep the latest N backups (default: 7).")
    private Integer keepLast;

    @Option(
            names = "--keep-daily",
            paramLabel = "N",
            description = "Also keep the latest backup of each of the last N days that have one (default: 0).")
    private int keepDaily;

    @Option(names = "--verify", description = "Read all data of each backup back, and upload damaged chunks again.")
    private boolean verify;

    @Option(
            names = "--partial",
            description = "Skip objects that cannot be read, such as the VMs and volumes of a dead host.")
    private boolean partial;

    @Mixin
    private ExcludedBinds excludedBinds;

    @Option(names = "--off", description = "Turn scheduled backups off. Existing backups are kept.")
    private boolean off;

    @Override
    protected Buckets.Schedule fetch(ApiClient client) {
        boolean hasSettings = every != null
                || keepLast != null
                || keepDaily != 0
                || verify
                || partial
                || !excludedBinds.paths().isEmpty();
        if (url == null ? hasSettings : off) {
            throw new CliException(
                    CliException.USAGE,
                    "pass either a URL with its options, or --off, or nothing to show the schedule");
        }
        if (url == null) {
            return client.ask(off ? Buckets.REMOVE_SCHEDULE : Buckets.SCHEDULE, null);
        }
        if (keepLast != null && keepLast < 1) {
            throw new CliException(CliException.USAGE, "--keep-last must be 1 or more");
        }
        return client.ask(
                Buckets.SET_SCHEDULE,
                new Buckets.ScheduleRequest(
                        BucketCommands.completeUrl(url),
                        Units.seconds("--every", Objects.requireNonNullElse(every, "1d")),
                        Objects.requireNonNullElse(keepLast, 0),
                        keepDaily,
                        partial,
                        verify,
                        excludedBinds.paths()));
    }

    @Override
    protected void show(PrintWriter out, Buckets.Schedule schedule) {
        Buckets.ScheduleRequest settings = schedule.settings();
        if (settings == null) {
            out.println("schedule  off");
        } else {
            out.println("schedule  every " + Units.duration(TimeUnit.SECONDS.toMillis(settings.everyS())) + " to "
                    + settings.url() + (settings.verify() ? ", verified" : "")
                    + (settings.partial() ? ", partial if necessary" : ""));
            out.println("keeps     the latest " + settings.keepLast()
                    + (settings.keepDaily() == 0 ? "" : ", and one a day for " + settings.keepDaily() + " days"));
            settings.excludedBinds().forEach(path -> out.println("excludes  " + Printable.of(path)));
            out.println("next      " + schedule.next());
        }
        out.println("latest    " + Objects.requireNonNullElse(schedule.latest(), "no complete backup"));
        if (!schedule.problem().isEmpty()) {
            out.println("problem   " + Printable.of(schedule.problem()));
        }
    }
}
